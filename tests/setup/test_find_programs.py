"""Where an installed RabbitMQ is found, and the errors if there is none that can be used."""

import sys

import pytest
from hypothesis import given, settings, strategies
from support.setup.fake_machine import add_erlang, downloaded, empty_machine, installed, node_with_data

from labkit.errors import BrokerNotInstalledError, BrokerTooOldError, UsageError
from labkit.setup import find_erlang, find_programs, node_version

pytestmark = pytest.mark.quick

with_downloads = pytest.mark.skipif(
    sys.platform == "win32", reason="conda-forge has no RabbitMQ for Windows."
)


@pytest.fixture
def machine(tmp_path, monkeypatch):
    return empty_machine(tmp_path, monkeypatch)


def test_the_newest_installed_rabbitmq_is_found(machine):
    for version in ("3.9.13", "3.13.7", "3.8.9"):
        installed(machine / "usr/lib/rabbitmq/lib", version)
    found = find_programs.find_rabbitmq()
    assert found.version == (3, 13, 7)
    assert found.version_text == "3.13.7"
    assert found.ctl.parent == found.server.parent


@pytest.mark.skipif(sys.platform == "win32", reason="Few Windows users may create symbolic links.")
def test_a_rabbitmq_on_the_path_is_found_through_its_link(machine):
    sbin = installed(machine / "Cellar", "4.1.0")
    (sbin / "rabbitmq-server").chmod(0o755)
    (machine / "bin" / "rabbitmq-server").symlink_to(sbin / "rabbitmq-server")
    assert find_programs.find_rabbitmq().sbin == sbin.resolve()


def test_labkit_rabbitmq_home_takes_precedence_and_a_wrong_one_is_refused(machine, monkeypatch):
    installed(machine / "usr/lib/rabbitmq/lib", "4.3.6")
    sbin = installed(machine / "unpacked", "4.0.5")
    monkeypatch.setenv("LABKIT_RABBITMQ_HOME", str(sbin.parent))
    assert find_programs.find_rabbitmq().version == (4, 0, 5)
    monkeypatch.setenv("LABKIT_RABBITMQ_HOME", str(machine / "nowhere"))
    with pytest.raises(BrokerNotInstalledError, match="LABKIT_RABBITMQ_HOME"):
        find_programs.find_rabbitmq()


def test_the_error_for_an_old_rabbitmq_has_both_versions(machine):
    installed(machine / "usr/lib/rabbitmq/lib", "3.8.9")
    with pytest.raises(BrokerTooOldError, match=r"3\.9 or later, but 3\.8\.9 is installed"):
        find_programs.find_rabbitmq()


def test_a_missing_rabbitmq_or_erlang_is_reported(machine):
    with pytest.raises(BrokerNotInstalledError, match="RabbitMQ is not installed"):
        find_programs.find_rabbitmq()
    installed(machine / "usr/lib/rabbitmq/lib", "4.3.6")
    next((machine / "bin").glob("erl*")).unlink()
    with pytest.raises(BrokerNotInstalledError, match="needs Erlang, which is missing"):
        find_programs.find_rabbitmq()


@pytest.mark.skipif(sys.platform == "win32", reason="There is no Homebrew for Windows.")
def test_homebrews_erlang_is_found_although_it_is_not_on_the_path(machine):
    sbin = installed(machine / "usr/lib/rabbitmq/lib", "4.3.6")
    keg = add_erlang(machine / "opt/erlang@27/lib/erlang")
    (sbin / "rabbitmq-defaults").write_text(f"SYS_PREFIX=/opt/homebrew\nCLEAN_BOOT_FILE={keg}/start_clean\n")
    program = find_programs.find_rabbitmq()
    assert program.erlang == keg, "not the one on the PATH, which may be too new"
    assert program.erlang_variables()["PATH"].startswith(str(keg))


@pytest.mark.parametrize(
    ("variable", "value", "folder"),
    [("ERLANG_HOME", "otp", "otp"), ("ProgramFiles", "Program Files", "Program Files/Erlang OTP")],
)
def test_erlangs_programs_are_found_where_the_windows_installer_puts_them(
    machine, monkeypatch, variable, value, folder
):
    installed(machine / "usr/lib/rabbitmq/lib", "4.3.6")
    monkeypatch.setattr(find_erlang.sys, "platform", "win32")
    add_erlang(machine / folder)
    monkeypatch.setenv("PATH", "")
    monkeypatch.setenv(variable, str(machine / value))
    program = find_programs.find_rabbitmq()
    for name in ("epmd", "erl_call"):
        assert program.erlang_program(name).samefile(machine / folder / "erts-15.2" / "bin" / f"{name}.exe")
    assert program.erlang_variables()["ERLANG_HOME"] == str(machine / folder)


@with_downloads
def test_a_downloaded_rabbitmq_runs_on_its_own_erlang(machine):
    installed(machine / "usr/lib/rabbitmq/lib", "3.10.8")
    root = downloaded("4.2.5")
    program = find_programs.find_rabbitmq()
    assert program.version == (4, 2, 5)
    assert program.erlang.samefile(root / "lib/erlang/bin")


@pytest.mark.parametrize(
    "evidence",
    [
        {node_version.RECORD: "3.10.8"},
        {"log/printed.log": "\n  ##  ##      RabbitMQ 3.10.8\n  ##  ##\n"},
        {
            "log/a.rabbit.log": "[info]  Starting RabbitMQ 3.9.13 on Erlang\n[info]  Starting RabbitMQ 3.10.8 on"
        },
        {node_version.RECORD: "", "log/printed.log": "BOOT FAILED"},
    ],
    ids=["record", "output", "log", "nothing"],
)
@with_downloads
def test_a_node_with_data_keeps_its_rabbitmq(machine, evidence):
    installed(machine / "usr/lib/rabbitmq/lib", "3.10.8")
    downloaded("4.2.5")
    node = node_with_data(machine, evidence)
    assert find_programs.find_rabbitmq(node).version == (3, 10, 8)
    assert find_programs.find_rabbitmq(machine / "new node").version == (4, 2, 5)


@pytest.mark.parametrize(
    ("data", "package", "usable"),
    [
        ("4.2.1", "4.2.5", True),
        ("4.2.5", "4.3.6", True),
        ("3.13.7", "4.0.5", True),
        ("3.10.8", "4.0.5", False),
        ("4.3.6", "4.2.5", False),
    ],
)
def test_an_updated_package_is_used_only_if_it_can_read_the_data(machine, data, package, usable):
    installed(machine / "usr/lib/rabbitmq/lib", package)
    node = node_with_data(machine, {node_version.RECORD: data})
    if usable:
        assert find_programs.find_rabbitmq(node).version_text == package
    else:
        with pytest.raises(BrokerNotInstalledError, match=f"RabbitMQ {data.rpartition('.')[0]} is not"):
            find_programs.find_rabbitmq(node)


@with_downloads
def test_labkit_rabbitmq_version_picks_a_series_but_never_one_that_cannot_read_the_data(machine, monkeypatch):
    downloaded("3.10.8")
    downloaded("4.2.5")
    monkeypatch.setenv("LABKIT_RABBITMQ_VERSION", "3.10")
    assert find_programs.find_rabbitmq().version == (3, 10, 8)
    with pytest.raises(UsageError, match=r"3\.10, which can't read the data that RabbitMQ 4\.2\.5 wrote"):
        find_programs.find_rabbitmq(node_with_data(machine, {node_version.RECORD: "4.2.5"}))


@pytest.mark.parametrize("text", ["4", "4.2.5", "latest", "3.8", "4.2 && ls", "٤.٢"])
def test_a_malformed_labkit_rabbitmq_version_is_refused_by_name(machine, monkeypatch, text):
    monkeypatch.setenv("LABKIT_RABBITMQ_VERSION", text)
    with pytest.raises(UsageError, match="LABKIT_RABBITMQ_VERSION"):
        find_programs.find_rabbitmq()


@settings(derandomize=True, max_examples=100)
@given(strategies.text("0123456789. -x\n", max_size=12))
def test_a_version_is_either_refused_or_survives_being_written_again(text):
    try:
        version = node_version.parse(text)
    except ValueError:
        return
    assert len(version) in (2, 3)
    assert node_version.parse(node_version.as_text(version)) == version
