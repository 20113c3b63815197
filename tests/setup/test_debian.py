"""RabbitMQ unpacked from Debian's packages, without root. Small packages and a stub replace apt's."""

import os
import shutil
import subprocess

import pytest

from labkit.base import paths
from labkit.errors import BrokerNotInstalledError, SetupError
from labkit.setup import conda_forge, debian, downloads, find_programs, provide_rabbitmq

pytestmark = pytest.mark.skipif(shutil.which("dpkg-deb") is None, reason="this is no Debian")
CONTENTS = {
    "rabbitmq-server": {"usr/lib/rabbitmq/lib/rabbitmq_server-3.10.8/sbin/rabbitmq-server": "#!/bin/sh\n"},
    "erlang-base": {
        "usr/bin/erl": "the same",
        "usr/lib/erlang/bin/erl": "#!/bin/sh\nexec /usr/lib/erlang/erts-13.1.5/bin/erlexec\n",
        "usr/lib/erlang/erts-13.1.5/bin/erlexec": '#!/bin/sh\necho "$ROOTDIR|$EMU|$PROGNAME|$*"\n',
    },
    "logrotate": {"usr/sbin/logrotate": "not needed"},
}
APT_GET = """#!/bin/sh
echo "apt-get $*" >>{folder}/called
case "$*" in
*download*) for package in "$@"; do [ -f {folder}/$package.deb ] && cp {folder}/$package.deb .; done; exit 0 ;;
esac
"""
APT_CACHE = "#!/bin/sh\nprintf '%s\\n' rabbitmq-server '  Depends: erlang-base' erlang-base logrotate\n"


def conda_forge_is_down(series):
    raise SetupError("conda-forge doesn't answer.", do="Check the connection.")


@pytest.fixture
def apt(tmp_path, monkeypatch):
    """A Debian whose apt has three small packages, without conda-forge, and with a space in the state folder's path."""
    folder = tmp_path / "apt"
    for name, files in CONTENTS.items():
        root = folder / name
        for path, text in files.items():
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            (root / path).write_text(text)
            (root / path).chmod(0o755)
        (root / "DEBIAN").mkdir()
        about = f"Package: {name}\nVersion: 1\nArchitecture: all\nMaintainer: a test\nDescription: small\n"
        (root / "DEBIAN" / "control").write_text(about)
        subprocess.run(["dpkg-deb", "--build", root, folder / f"{name}.deb"], check=True, capture_output=True)
    for name, text in {"apt-get": APT_GET, "apt-cache": APT_CACHE}.items():
        (folder / name).write_text(text.format(folder=folder) if name == "apt-get" else text)
        (folder / name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{folder}{os.pathsep}{os.environ['PATH']}")
    monkeypatch.setenv("LABKIT_HOME", str(tmp_path / "my lab"))
    monkeypatch.setattr(downloads, "usual_state_path", paths.state_path)
    monkeypatch.setattr(conda_forge, "download_rabbitmq", conda_forge_is_down)
    monkeypatch.setenv(provide_rabbitmq.CONDA_FORGE_FAILED, "")  # so that it is restored afterward
    for name in ("LABKIT_RABBITMQ_HOME", "LABKIT_RABBITMQ_VERSION"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr(find_programs, "_installed", list)
    return folder


def test_rabbitmq_and_its_own_erlang_are_found_where_they_were_unpacked(apt, tmp_path, capsys):
    provide_rabbitmq.provide()
    output = capsys.readouterr().out
    assert "conda-forge doesn't answer." in output and "will use RabbitMQ 3.10.8" in output
    found = find_programs.find_rabbitmq()
    assert found.version == (3, 10, 8)
    assert " " not in str(found.server), "its start script has no quotes"
    erl = shutil.which("erl", path=found.erlang_variables()["PATH"])
    assert erl.startswith(str(debian.unpacked_rabbitmq()))
    said = subprocess.run([erl, "-noshell"], capture_output=True, text=True, check=True).stdout.strip()
    assert said == f"{debian.unpacked_rabbitmq()}/usr/lib/erlang|beam|erl|-noshell"
    state = tmp_path / "my lab" / ".labkit"
    assert [entry.name for entry in state.iterdir()] == ["rabbitmq"]
    assert not (state / "rabbitmq/usr/sbin/logrotate").exists()


def test_apt_writes_only_into_the_labs_folder(apt, tmp_path):
    provide_rabbitmq.provide()
    for line in (apt / "called").read_text().splitlines():
        assert f"Dir::State::Lists={tmp_path}/my lab/" in line and f"Dir::Cache={tmp_path}/my lab/" in line


def test_files_left_by_a_killed_start_are_deleted(apt, tmp_path):
    left = tmp_path / "my lab" / ".labkit" / "packages-x"
    left.mkdir(parents=True)
    os.utime(left, (0, 0))
    provide_rabbitmq.provide()
    assert not left.exists()


def test_rabbitmq_is_installed_after_a_download_that_failed(apt, tmp_path):
    away = (apt / "erlang-base.deb").rename(apt / "away")
    with pytest.raises(BrokerNotInstalledError):
        provide_rabbitmq.provide()
    assert not debian.unpacked_rabbitmq() and not [*(tmp_path / "my lab" / ".labkit").iterdir()]
    away.rename(apt / "erlang-base.deb")
    provide_rabbitmq.provide()
    assert debian.unpacked_rabbitmq()


def test_a_package_source_that_is_gone_does_not_prevent_the_download(apt):
    """apt-get update ends with status 100 although all other lists have arrived."""
    gone = (
        "case \"$*\" in *update*) echo 'E: The repository does not have a Release file.'; exit 100 ;; esac\n"
    )
    (apt / "apt-get").write_text((apt / "apt-get").read_text() + gone)
    provide_rabbitmq.provide()
    assert find_programs.find_rabbitmq().version == (3, 10, 8)


def test_the_error_for_a_failed_download_has_its_reason_and_alternatives(apt):
    (apt / "apt-get").write_text("#!/bin/sh\necho 'E: Failed to fetch it'\nexit 100\n")
    with pytest.raises(BrokerNotInstalledError, match="E: Failed to fetch it") as caught:
        provide_rabbitmq.provide()
    assert "Docker" in caught.value.do


def test_a_system_without_the_package_of_rabbitmq_is_reported(apt):
    (apt / "apt-cache").write_text("#!/bin/sh\n")
    with pytest.raises(SetupError, match="can't find the package rabbitmq-server"):
        debian.unpack_rabbitmq()
    with pytest.raises(BrokerNotInstalledError, match="can't find the package rabbitmq-server"):
        provide_rabbitmq.provide()
