"""Which packages are installed, and from which index."""

import os
import ssl
import subprocess
import sys
from types import SimpleNamespace

import pytest
import trustme
from hypothesis import given
from hypothesis import strategies as st
from packaging.requirements import Requirement
from support.commands.terminal import BARE_PYTHON
from support.setup.checkouts import called, fake, pip_config
from support.setup.conda_mirror import serving

from labkit.errors import SetupError
from labkit.setup import bootstrap, debian, python_packages


def test_the_launcher_installs_only_pinned_packages_from_the_index():
    wanted = list(map(Requirement, python_packages.requirements_in([bootstrap.REQUIREMENTS])))
    assert len(wanted) > 20
    assert not [one.name for one in wanted if one.url or len(one.specifier) != 1]


def test_uv_uses_the_package_index_and_the_trusted_hosts_of_pip(tmp_path, monkeypatch):
    monkeypatch.setenv("PIP_INDEX_URL", "https://mirror.example/simple")
    monkeypatch.setenv("PIP_TRUSTED_HOST", "mirror.example other.example")
    monkeypatch.setenv("PIP_CONFIG_FILE", str(settings := tmp_path / "pip.conf"))
    settings.write_text(
        "[global]\nindex-url = https://slow.example\nextra-index-url = https://ann:s3cret@a.example https://b.example\n"
    )
    options, variables = python_packages.uv_settings(pip_config(sys.executable, "-m", "pip"))
    assert options == [], "every user of the machine can see them"
    assert variables["UV_INSECURE_HOST"] == "mirror.example other.example"
    assert variables["UV_INDEX_URL"] == "https://mirror.example/simple", "pip prefers the environment, too"
    assert variables["UV_EXTRA_INDEX_URL"] == "https://ann:s3cret@a.example https://b.example"


def test_uv_uses_the_settings_in_the_folder_of_the_present_environment(tmp_path, monkeypatch):
    """pip reads a file there, too: https://pip.pypa.io/en/stable/topics/configuration/#location"""
    for name in [name for name in os.environ if name.startswith("PIP_")]:
        monkeypatch.delenv(name)
    subprocess.run([BARE_PYTHON, "-m", "venv", "--without-pip", tmp_path], check=True)
    (tmp_path / ("pip.ini" if os.name == "nt" else "pip.conf")).write_text(
        "[global]\nindex-url = https://mirror.example"
    )
    python = tmp_path / bootstrap.VENV_PYTHON.relative_to(bootstrap.VENV)
    _, variables = python_packages.uv_settings(pip_config(python, python_packages._wheel_of_pip() / "pip"))
    assert variables["UV_INDEX_URL"] == "https://mirror.example"


def test_uv_is_fetched_although_pip_is_configured_to_install_for_the_user(
    installation, tmp_path, monkeypatch
):
    """The Microsoft Store's Python is configured like this."""
    monkeypatch.setenv("PIP_USER", "yes")
    monkeypatch.setattr(python_packages, "UV", tmp_path / "uv")
    monkeypatch.setattr(
        python_packages, "UV_PROGRAM", tmp_path / "uv" / "bin" / python_packages.UV_PROGRAM.name
    )
    python_packages.prepare_uv()
    assert python_packages.UV_PROGRAM.is_file()


def test_an_untrusted_certificate_is_named_with_the_setting_that_fixes_it(installation, tmp_path):
    python_packages.prepare_uv()
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    trustme.CA().issue_cert("127.0.0.1").configure_cert(tls)
    with serving(tls) as index, pytest.raises(SetupError) as caught:
        url = index.url.replace("//", "//user:s3cret@")
        uv = python_packages.Uv([], {"UV_INDEX_URL": url, "UV_HTTP_RETRIES": "0", "NO_PROXY": "127.0.0.1"})
        uv.install([f"--python={sys.executable}", f"--target={tmp_path}", "tabulate"], "Installing")
    assert "UnknownIssuer" in caught.value.what and "PIP_CERT" in caught.value.do
    assert "s3cret" not in str(caught.value)


@given(st.lists(st.text("abc :", max_size=20), max_size=40))
def test_uvs_cause_and_hint_are_kept_whatever_stands_between_them(noise):
    lines = [
        "Resolved 3 packages",
        "error: Failed to build",
        "  cause: no compiler",
        *noise,
        "hint: install one",
    ]
    reason = python_packages._failed("\n".join(lines)).what
    assert "no compiler" in reason and "install one" in reason and "Resolved" not in reason
    assert len(reason.splitlines()) <= python_packages.MAX_REASON_LINES + 1


@pytest.mark.parametrize(
    ("system", "own", "expected"),
    [("win32", None, "copy"), ("win32", "clone", "clone"), ("linux", None, None)],
)
def test_uv_copies_files_on_windows_where_onedrive_refuses_hard_links(monkeypatch, system, own, expected):
    monkeypatch.setattr(python_packages, "_pip_settings", lambda *_: "")
    monkeypatch.setattr(python_packages, "sys", SimpleNamespace(platform=system, executable=sys.executable))
    monkeypatch.delenv("UV_LINK_MODE", raising=False)
    if own:
        monkeypatch.setenv("UV_LINK_MODE", own)
    assert python_packages.configured_uv().variables.get("UV_LINK_MODE") == expected


def test_a_notebook_without_pip_does_not_get_it_from_apt(monkeypatch, tmp_path):
    monkeypatch.setenv("PATH", fake(tmp_path, *debian.PROGRAMS))
    monkeypatch.setenv("LABKIT_HOME", str(tmp_path))
    monkeypatch.setattr(python_packages, "_bundled_pip", lambda: None)
    monkeypatch.setattr(python_packages, "in_notebook", lambda: True)
    with pytest.raises(SetupError, match="pip"):
        python_packages._wheel_of_pip()
    assert called(tmp_path) == []
