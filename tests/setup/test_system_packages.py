"""Nothing is installed outside the lab's folder without consent, and an installed browser is found."""

import contextlib
import io
import os
import sys
from types import SimpleNamespace

import pytest
from support.setup.checkouts import called, fake

from labkit import brokers
from labkit.brokers.compose_broker import ComposeBroker
from labkit.brokers.private_broker import PrivateBroker
from labkit.commands import cli
from labkit.commands.checks import test_command
from labkit.commands.shared import arguments
from labkit.errors import SetupError
from labkit.setup import bootstrap, conda_forge, python_packages, system_packages


@pytest.fixture(autouse=True)
def no_terminal(monkeypatch):
    monkeypatch.setattr("sys.stdin", open(os.devnull))  # noqa: SIM115, PTH123


@pytest.mark.parametrize(("manager", "user", "asked"), [("apt-get", 0, []), ("dnf", 1000, ["sudo -n true"])])
def test_without_a_password_it_is_installed_at_once(monkeypatch, tmp_path, manager, user, asked):
    monkeypatch.setenv("PATH", fake(tmp_path, manager, *(["sudo"] if asked else [])))
    monkeypatch.setattr("os.geteuid", lambda: user)
    system_packages.install_browser(yes=True)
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
        system_packages.install_browser(yes=True)
    assert "E: this is a fake" in caught.value.do


def answer(monkeypatch, typed):
    """Type this at the next question. With None, there is no terminal, but the input says yes."""
    keyboard = io.StringIO("y\n" if typed is None else typed)
    keyboard.isatty = lambda: typed is not None
    monkeypatch.setattr("sys.stdin", keyboard)


ANSWERS = [("y\n", True), ("YES\n", True), ("n\n", False), ("\n", False), ("", False), (None, False)]


@pytest.mark.parametrize(("typed", "allowed"), ANSWERS)
def test_a_browser_is_installed_only_if_the_user_says_yes(monkeypatch, tmp_path, typed, allowed):
    monkeypatch.setenv("PATH", fake(tmp_path, "dnf"))
    monkeypatch.setenv("CI", "true")
    monkeypatch.setattr("os.geteuid", lambda: 0)
    answer(monkeypatch, typed)
    with contextlib.nullcontext() if allowed else pytest.raises(SetupError, match="dnf install"):
        system_packages.install_browser()
    assert bool(called(tmp_path)) == allowed


def test_homebrew_is_neither_run_nor_suggested_for_a_browser(monkeypatch, tmp_path):
    monkeypatch.setenv("PATH", fake(tmp_path, "brew"))
    with pytest.raises(SetupError) as caught:
        system_packages.install_browser(yes=True)
    assert "brew" not in str(caught.value)
    assert called(tmp_path) == []


@pytest.mark.parametrize(("ci", "allowed"), [("true", True), ("false", False), ("", False)])
def test_only_in_ci_do_the_tests_install_without_asking(monkeypatch, ci, allowed):
    def ensure_environment(argv, also, beside):
        beside()
        raise SystemExit

    given = []
    monkeypatch.setenv("CI", ci)
    monkeypatch.setattr(bootstrap, "ensure_environment", ensure_environment)
    monkeypatch.setattr(arguments, "install_rabbitmq", lambda yes, **_: given.append(yes))
    monkeypatch.setattr(system_packages, "browser", lambda: None)
    monkeypatch.setattr(system_packages, "install_browser", lambda yes: given.append(yes))
    args = cli._parse(["test", "--all"])
    args.argv = []
    with pytest.raises(SystemExit):
        test_command.run(args)
    assert given == [allowed, allowed]


@pytest.mark.parametrize(
    ("argv", "typed", "allowed"),
    [
        (["class"], "y\n", True),
        (["class"], None, False),
        (["class", "--yes"], None, True),
        (["test"], None, True),
    ],
)
def test_the_users_own_environment_is_changed_only_with_consent(monkeypatch, tmp_path, argv, typed, allowed):
    installed = []
    monkeypatch.setenv("CI", "true")
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    monkeypatch.setattr(bootstrap, "INSTALLED", True)
    monkeypatch.setattr(bootstrap, "missing", lambda files: ["jupyterhub"])
    monkeypatch.setattr(python_packages, "install", lambda *details: installed.append(details))
    answer(monkeypatch, typed)
    with contextlib.nullcontext() if allowed else pytest.raises(SetupError, match="pip install"):
        bootstrap.ensure_environment(argv, also=[bootstrap.CLASS_REQUIREMENTS])
    assert bool(installed) == allowed


@pytest.fixture
def docker_without_the_image(monkeypatch, tmp_path):
    """The list of images that a running Docker is asked to download."""
    pulled = []
    monkeypatch.setattr(os, "environ", {"LABKIT_HOME": str(tmp_path)})
    monkeypatch.setattr(ComposeBroker, "require_engine", lambda self: None)
    monkeypatch.setattr(ComposeBroker, "exists", lambda self: False)
    monkeypatch.setattr(ComposeBroker, "_containers", lambda *_: [])
    monkeypatch.setattr(ComposeBroker, "fetch_image", lambda self, **_: pulled.append(self.image))
    monkeypatch.setattr(PrivateBroker, "require_program", lambda self: None)
    monkeypatch.setattr(conda_forge, "has_rabbitmq", lambda: True)
    monkeypatch.setattr(arguments, "has_image", lambda image: False)
    monkeypatch.setattr(arguments, "install_rabbitmq", lambda yes: None)
    return pulled


@pytest.mark.parametrize(
    ("yes", "typed", "kind"),
    [(True, None, "compose"), (False, "y\n", "compose"), (False, "n\n", "node"), (False, None, "node")],
)
def test_without_consent_a_private_node_replaces_dockers_image(
    docker_without_the_image, monkeypatch, yes, typed, kind
):
    answer(monkeypatch, typed)
    assert arguments.find_broker(yes=yes).kind == kind
    assert bool(docker_without_the_image) == (kind == "compose")


def test_a_container_with_messages_is_neither_replaced_nor_started_without_its_image(
    docker_without_the_image, monkeypatch
):
    monkeypatch.setattr(ComposeBroker, "exists", lambda self: True)
    monkeypatch.setattr(ComposeBroker, "start", lambda *_, **__: pytest.fail("this would pull the image"))
    image = brokers.find(fetch=False).image
    with pytest.raises(SetupError, match=f"docker pull {image}"), arguments.broker_meanwhile(install=False):
        pass
    assert docker_without_the_image == []


@pytest.mark.parametrize(
    ("platform", "variable", "program"),
    [
        ("darwin", "HOME", "Applications/Google Chrome.app/Contents/MacOS/Google Chrome"),
        ("win32", "PROGRAMFILES(X86)", "Microsoft/Edge/Application/msedge.exe"),
        ("win32", "LOCALAPPDATA", "Google/Chrome/Application/chrome.exe"),
        ("linux", "PATH", "google-chrome-stable"),
    ],
)
def test_a_browser_is_found_where_its_installer_puts_it(monkeypatch, tmp_path, platform, variable, program):
    monkeypatch.setattr(system_packages, "sys", SimpleNamespace(platform=platform))
    monkeypatch.setattr(system_packages, "LINUX_BROWSERS", ())
    monkeypatch.setattr(system_packages, "MAC_FOLDERS", system_packages.MAC_FOLDERS[1:])
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv(variable, str(tmp_path))
    assert system_packages.browser() is None
    (tmp_path / program).parent.mkdir(parents=True, exist_ok=True)
    (tmp_path / program).touch(0o755)
    assert system_packages.browser() == str(tmp_path / program)


def installs(manager):
    return " ".join(system_packages.MANAGERS[manager])
