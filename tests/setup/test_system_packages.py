"""System packages are installed without asking, after a question, or not at all."""

import os

import pytest
from support.checkouts import called, fake

from labkit.errors import SetupError
from labkit.setup import system_packages


@pytest.fixture(autouse=True)
def no_terminal(monkeypatch):
    monkeypatch.setattr("sys.stdin", open(os.devnull))  # noqa: SIM115, PTH123


@pytest.mark.parametrize(
    ("manager", "user", "asked"), [("apt-get", 0, []), ("brew", 501, []), ("dnf", 1000, ["sudo -n true"])]
)
def test_without_a_password_it_is_installed_at_once(monkeypatch, tmp_path, manager, user, asked):
    monkeypatch.setenv("PATH", fake(tmp_path, manager, *(["sudo"] if asked else [])))
    monkeypatch.setattr("os.geteuid", lambda: user)
    system_packages.install_browser()
    wanted = f"{'sudo ' if asked else ''}{installs(manager)} {system_packages.BROWSER[manager]}"
    lists = ["apt-get update -qq"] if manager == "apt-get" else []
    assert called(tmp_path) == [*asked, *lists, wanted]


def test_the_command_is_printed_if_sudo_needs_a_password_and_there_is_no_terminal(monkeypatch, tmp_path):
    monkeypatch.setenv("PATH", fake(tmp_path, "dnf", "sudo", status=1))
    monkeypatch.setattr("os.geteuid", lambda: 1000)
    with pytest.raises(SetupError) as caught:
        system_packages.install_browser(yes=True)
    assert f"sudo {installs('dnf')} chromium" in caught.value.do
    assert called(tmp_path) == ["sudo -n true"]


def test_the_error_for_a_failed_installation_has_the_reason(monkeypatch, tmp_path):
    monkeypatch.setenv("PATH", fake(tmp_path, "apt-get", status=100))
    monkeypatch.setattr("os.geteuid", lambda: 0)
    with pytest.raises(SetupError) as caught:
        system_packages.install_browser()
    assert "E: this is a fake" in caught.value.do


def installs(manager):
    return " ".join(system_packages.MANAGERS[manager])
