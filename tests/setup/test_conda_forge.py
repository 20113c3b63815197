"""Downloads with the real py-rattler, from a mirror on loopback. test_fresh_clone.py uses the real channel."""

import os
import signal
import ssl
import subprocess
import sys
from pathlib import Path

import pytest
import trustme
from support.base.servers import free_port
from support.commands.terminal import ROOT
from support.setup.conda_mirror import ERLANG, RABBITMQ, archive, rabbitmq, serving
from support.setup.fake_machine import downloaded, forget_real_programs, node_with_data
from support.waiting import PATIENCE, until

from labkit.errors import SetupError
from labkit.setup import conda_forge, node_version, provide_rabbitmq, python_packages
from labkit.setup.find_programs import find_rabbitmq

pytestmark = pytest.mark.skipif(not conda_forge.has_rabbitmq(), reason="conda-forge has no RabbitMQ for it.")
DOWNLOAD = "from labkit.setup import conda_forge; conda_forge.download_rabbitmq()"


@pytest.fixture(scope="module")
def uv(installation):
    return python_packages.prepare_uv()


@pytest.fixture
def lab_folder(tmp_path, monkeypatch, uv):
    """The lab's state folder, with a space in its path. Only the test's conda settings apply."""
    forget_real_programs(tmp_path / "my lab", monkeypatch)
    monkeypatch.setattr(python_packages, "prepare_uv", lambda: uv)
    monkeypatch.setenv("UV_CACHE_DIR", os.environ.get("UV_CACHE_DIR", str(Path.home() / ".cache" / "uv")))
    for name in [name for name in os.environ if name.startswith(("CONDA", "MAMBA", "XDG_CONFIG"))]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    return tmp_path / "my lab" / ".labkit"


@pytest.fixture
def condarc(tmp_path, lab_folder):
    return (tmp_path / ".condarc").write_text


@pytest.fixture
def mirror(condarc):
    with serving() as mirror:
        condarc(f"channel_alias: {mirror.url}")
        yield mirror


def files_with(text, folder):
    return [file for file in folder.rglob("*") if file.is_file() and text.encode() in file.read_bytes()]


def test_the_tried_series_comes_from_the_users_mirror_and_nothing_else_is_left(mirror, condarc, lab_folder):
    mirror.login = "ada:s3cret-of-the-mirror"
    condarc(f"custom_channels:\n  conda-forge: {mirror.url.replace('://', f'://{mirror.login}@')}/cloud")
    conda_forge.download_rabbitmq()
    program = find_rabbitmq()
    assert program.version == (4, 2, 5)
    assert " " not in str(program.server), "its start script has no quotes"
    assert not mirror.downloads("perl-5.32.1-0.tar.bz2")
    assert {entry.name for entry in lab_folder.iterdir()} == {conda_forge.DEFAULT_FOLDER, "conda-forge.lock"}
    assert files_with("s3cret-of-the-mirror", lab_folder) == []


def test_a_new_node_gets_the_newest_tested_series_and_an_existing_node_keeps_its_own(mirror, lab_folder):
    for version in ("4.3.2", "4.3.4", "4.4.0rc1", "4.4.2"):
        mirror.add(*rabbitmq(version))
    downloaded("4.2.5")
    node = node_with_data(lab_folder.parent, {node_version.RECORD: "4.2.5"})
    assert provide_rabbitmq.is_needed(None) and not provide_rabbitmq.is_needed(node)
    provide_rabbitmq.provide(download_only=True)
    assert (find_rabbitmq().version, find_rabbitmq(node).version) == ((4, 3, 4), (4, 2, 5))


@pytest.mark.parametrize("source", ["conda", "environment", "pip", "pixi"])
def test_the_users_proxy_is_used(mirror, condarc, tmp_path, monkeypatch, source):
    closed = f"http://localhost:{free_port()}"
    monkeypatch.setenv("CONDA_CHANNEL_ALIAS", closed)
    for name in [name for name in os.environ if name.lower() in ("http_proxy", "all_proxy")]:
        monkeypatch.delenv(name)
    if source == "conda":
        condarc(f"proxy_servers:\n  http: {mirror.url}")
    elif source == "environment":
        monkeypatch.setenv("HTTP_PROXY", mirror.url)
    elif source == "pip":
        _, variables = python_packages.uv_settings(f"global.proxy='{mirror.url}'")
        with_proxy = python_packages.Uv([], variables).network_variables
        monkeypatch.setattr(python_packages.Uv, "network_variables", with_proxy)
    else:
        (tmp_path / ".pixi").mkdir()
        (tmp_path / ".pixi" / "config.toml").write_text(f'[proxy-config]\nhttp = "{mirror.url}"')
    conda_forge.download_rabbitmq()
    assert f"{closed}/conda-forge/noarch/{RABBITMQ}" in mirror.requests


def test_the_mirror_of_pixi_is_used(mirror, tmp_path, monkeypatch):
    closed = f"http://127.0.0.1:{free_port()}"
    monkeypatch.setenv("CONDA_CHANNEL_ALIAS", closed)
    (tmp_path / ".pixi").mkdir()
    mirrors = f'[mirrors]\n"{closed}/conda-forge" = ["{mirror.url}/conda-forge"]'
    (tmp_path / ".pixi" / "config.toml").write_text(mirrors)
    conda_forge.download_rabbitmq()
    assert mirror.downloads(RABBITMQ) == 1


def test_a_mirrors_own_authority_is_trusted_only_if_the_settings_name_it(condarc, tmp_path):
    authority = trustme.CA()
    authority.cert_pem.write_to_path(tmp_path / "authority.pem")
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    authority.issue_cert("127.0.0.1").configure_cert(tls)
    with serving(tls) as mirror:
        condarc(f"channel_alias: {mirror.url}")
        with pytest.raises(SetupError, match="certificate"):
            conda_forge.download_rabbitmq()
        condarc(f"channel_alias: {mirror.url}\nssl_verify: ~/authority.pem")
        conda_forge.download_rabbitmq()
    assert find_rabbitmq().version == (4, 2, 5)


def test_a_killed_download_is_not_used_and_the_next_one_continues_it(mirror, lab_folder):
    mirror.stalls = {RABBITMQ}
    first = subprocess.Popen([sys.executable, "-c", DOWNLOAD], cwd=ROOT, start_new_session=True)
    try:
        until(lambda: mirror.downloads(RABBITMQ), "the download's start", timeout=4 * PATIENCE)
        until(
            lambda: [*lab_folder.glob("conda-forge/attempt/programs/lib/erlang/bin/erl")], "Erlang's arrival"
        )
    finally:
        os.killpg(first.pid, signal.SIGKILL)
        first.wait()
    assert conda_forge.downloaded_rabbitmqs() == []
    mirror.stalls = set()
    conda_forge.download_rabbitmq()
    assert find_rabbitmq().version == (4, 2, 5)
    assert (mirror.downloads(RABBITMQ), mirror.downloads(ERLANG)) == (2, 1)
    assert not (lab_folder / "conda-forge").exists()


def test_a_package_that_differs_from_the_index_is_refused_without_printing_the_password(mirror, condarc):
    mirror.login = "ada:s3cret"
    condarc(f"channel_alias: {mirror.url.replace('://', f'://{mirror.login}@')}")
    _, altered = archive("erlang", "27.3.4", {"lib/erlang/bin/erl": "#!/bin/sh\n# altered\n"})
    mirror.add(mirror.packages[ERLANG][0], altered)
    with pytest.raises(SetupError, match="could not be downloaded from conda-forge.*hash") as caught:
        conda_forge.download_rabbitmq()
    assert "s3cret" not in str(caught.value)
    assert "internet" not in caught.value.do
    assert conda_forge.downloaded_rabbitmqs() == []


def test_an_erlang_that_cannot_run_here_is_not_kept(mirror):
    mirror.add_erlang("echo libfoo is missing >&2; exit 127")
    with pytest.raises(SetupError, match="doesn't run on this system.*libfoo is missing"):
        conda_forge.download_rabbitmq()
    assert conda_forge.downloaded_rabbitmqs() == []


def test_a_full_disk_is_not_blamed_on_the_network(lab_folder, monkeypatch):
    output = f"{conda_forge.FAILURE}failed to link erlang: No space left on device (os error 28)"
    monkeypatch.setattr(conda_forge, "run", lambda *_, **__: (1, output))
    with pytest.raises(SetupError, match="No space left") as caught:
        conda_forge.download_rabbitmq()
    assert "disk space" in caught.value.do


def test_an_unreachable_mirror_is_blamed_on_the_network(condarc):
    condarc(f"channel_alias: http://127.0.0.1:{free_port()}")
    with pytest.raises(SetupError) as caught:
        conda_forge.download_rabbitmq()
    assert "HTTPS_PROXY" in caught.value.do
