"""The lab runs no program and reads no configuration that another user of the machine could have put in its way."""

import os
import sys
import sysconfig
from pathlib import Path

import pytest

from labkit.base import paths
from labkit.errors import SetupError
from labkit.setup import bootstrap, conda_forge, debian, downloads, python_packages

pytestmark = pytest.mark.skipif(os.name == "nt", reason="these are POSIX permissions")
OTHER_USER = 54321


def give_away(path):
    if os.geteuid() != 0:
        pytest.skip("Only root can give a file to another user.")
    os.chown(path, OTHER_USER, OTHER_USER, follow_symlinks=False)


@pytest.fixture
def shared(tmp_path, monkeypatch):
    """A folder like /tmp with a RabbitMQ in its .labkit. LABKIT_HOME is two levels below it."""
    (tmp_path / ".labkit" / "rabbitmq").mkdir(parents=True)
    monkeypatch.setenv("LABKIT_HOME", str(tmp_path / "ada" / "lab"))
    monkeypatch.setattr(downloads, "usual_state_path", paths.state_path)
    assert debian.unpacked_rabbitmq().samefile(tmp_path / ".labkit" / "rabbitmq"), (
        "so far it is the user's own"
    )
    return tmp_path


@pytest.mark.parametrize("folder", [".labkit", ".labkit/rabbitmq"])
@pytest.mark.parametrize("expose", [give_away, lambda path: path.chmod(0o777)], ids=["owned", "writable"])
def test_a_rabbitmq_that_another_user_controls_is_ignored(shared, folder, expose):
    expose(shared / folder)
    assert debian.unpacked_rabbitmq() is None


@pytest.mark.parametrize("whose", ["link", "target"])
def test_a_link_is_followed_only_if_both_ends_are_trusted(shared, whose):
    link = shared / ".labkit"
    target = link.rename(shared / "elsewhere")
    link.symlink_to(target)
    assert debian.unpacked_rabbitmq()
    give_away(link if whose == "link" else target)
    assert debian.unpacked_rabbitmq() is None


def test_the_search_continues_past_another_users_rabbitmq(shared):
    (planted := shared / "ada" / ".labkit" / "rabbitmq").mkdir(parents=True)
    planted.parent.chmod(0o777)
    assert debian.unpacked_rabbitmq().samefile(shared / ".labkit" / "rabbitmq")


@pytest.mark.parametrize(
    "use",
    [
        paths.state_directory,
        debian.unpack_rabbitmq,
        conda_forge.download_rabbitmq,
        debian.pip_wheels,
        lambda: bootstrap.ensure_environment([]),
    ],
    ids=["configuration", "Debian", "conda-forge", "pip", "any command"],
)
def test_a_state_folder_that_another_user_created_is_refused(shared, use, monkeypatch):
    (shared / ".labkit" / "pip").mkdir()
    give_away(shared / ".labkit")
    monkeypatch.setenv("LABKIT_HOME", str(shared))
    monkeypatch.setenv(bootstrap.SERVES, sys.executable)
    with pytest.raises(SetupError, match="belongs to another user"):
        use()


def test_another_users_rabbitmq_in_the_state_folder_is_reported_before_any_download(shared, monkeypatch):
    give_away(shared / ".labkit" / "rabbitmq")
    monkeypatch.setenv("LABKIT_HOME", str(shared))
    with pytest.raises(SetupError, match="belongs to another user"):
        debian.unpack_rabbitmq()


def test_the_owner_of_the_labs_code_is_trusted(shared, monkeypatch):
    """In a container, root often runs a checkout that is mounted from the host."""
    for folder in (shared, shared / ".labkit", shared / ".labkit" / "rabbitmq"):
        give_away(folder)
    monkeypatch.setattr(paths, "ROOT", shared)
    assert debian.unpacked_rabbitmq()
    assert paths.state_directory(shared)


def test_pip_is_not_taken_from_the_current_folder(tmp_path, monkeypatch):
    (tmp_path / "pip-0.whl").touch()
    (tmp_path / "pip.py").write_text("open(__file__ + '.ran', 'w')")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setitem(sysconfig.get_config_vars(), "WHEEL_PKG_DIR", "")
    started = []
    monkeypatch.setattr(python_packages, "run", lambda command, *_, **__: started.append(command) or (0, ""))
    monkeypatch.setattr(python_packages, "UV_PROGRAM", tmp_path)
    monkeypatch.setattr(debian, "pip_wheels", lambda: tmp_path / "debian")
    (tmp_path / "debian").mkdir()
    (tmp_path / "debian" / "pip-1.whl").touch()
    python_packages.install(sys.executable, [], "Installing")
    assert not started[0][-1].endswith("pip-0.whl")
    assert not (tmp_path / "pip.py.ran").exists()


@pytest.mark.parametrize(("file", "text"), [("uv.toml", ""), ("pyproject.toml", "[tool.uv]\n")])
def test_uv_ignores_another_users_settings_above_the_checkout(
    installation, tmp_path, monkeypatch, file, text
):
    """These could name another package index. Here they make uv fail, which shows whether it has read them."""
    uv = python_packages.UV_PROGRAM
    (tmp_path / file).write_text(f'{text}required-version = "<0.1"\n')
    (checkout := tmp_path / "checkout").mkdir()
    monkeypatch.setattr(python_packages, "ROOT", checkout)
    monkeypatch.setattr(python_packages, "UV_PROGRAM", Path(uv))
    monkeypatch.setenv("UV_OFFLINE", "1")
    run = python_packages.run
    monkeypatch.setattr(
        python_packages,
        "run",
        lambda command, *more, **options: run([*command, "--dry-run"], *more, **options),
    )
    with pytest.raises(SetupError, match="version"):
        python_packages.install(sys.executable, [], "Installing")
    give_away(tmp_path / file)
    python_packages.install(sys.executable, [], "Installing")
