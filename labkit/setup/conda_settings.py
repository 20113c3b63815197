"""Read the mirror, proxy and certificate settings that the user has given conda or mamba.

https://docs.conda.io/projects/conda/en/stable/user-guide/configuration/use-condarc.html
"""

import os
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

lazy import yaml

from labkit.errors import SetupError

CHANNEL = "conda-forge"
FALSE = ("false", "no", "off", "0")
TRUE = ("true", "yes", "on", "1", "truststore")


@dataclass(frozen=True)
class CondaSettings:
    """Where conda-forge is, and how to reach it."""

    channel: str = CHANNEL  # its name, or the URL of a mirror
    proxies: Mapping[str, str] = field(default_factory=dict)  # by URL scheme
    certificates: str | None = None  # a file of certificate authorities
    verify: bool = True


def read_settings() -> CondaSettings:
    """Return this user's settings. Raises SetupError for a file that can't be read."""
    settings: dict[str, Any] = {}
    for file in settings_files():
        settings |= _read_file(file)
    for name in ("channel_alias", "ssl_verify"):
        if value := os.environ.get(f"CONDA_{name.upper()}"):
            settings[name] = value
    return interpret(settings)


def settings_files() -> list[Path]:
    """Return the settings files that exist, from the lowest priority to the highest."""
    home = Path(os.path.expanduser("~"))  # noqa: PTH111 - never raises
    config = Path(os.environ.get("XDG_CONFIG_HOME") or home / ".config")
    folders = [
        Path("/etc/conda"),
        os.environ.get("CONDA_ROOT"),
        os.environ.get("MAMBA_ROOT_PREFIX"),
        config / "conda",
        home / ".conda",
        home,
        os.environ.get("CONDA_PREFIX"),
    ]
    names = (".condarc", "condarc", ".mambarc")
    files = [Path(folder, name) for folder in folders if folder for name in names]
    files += [Path(file) for variable in ("CONDARC", "MAMBARC") if (file := os.environ.get(variable))]
    return [file for file in files if os.access(file, os.R_OK) and file.is_file()]


def interpret(settings: Mapping[str, Any]) -> CondaSettings:
    """Return what the contents of a ``.condarc`` mean for conda-forge. Values of the wrong type are ignored."""
    proxies = _mapping(settings, "proxy_servers")
    verification = str(settings.get("ssl_verify") if settings.get("ssl_verify") is not None else True)
    names_a_file = verification.lower() not in (*TRUE, *FALSE, "")
    return CondaSettings(
        channel=os.path.expandvars(_channel(settings)),
        proxies={scheme: proxies[scheme] for scheme in ("http", "https") if _is_url(proxies.get(scheme))},
        certificates=os.path.expanduser(verification) if names_a_file else None,  # noqa: PTH111 - never raises
        verify=verification.lower() not in FALSE,
    )


def _channel(settings: Mapping[str, Any]) -> str:
    for mirror in _urls(_mapping(settings, "mirrored_channels").get(CHANNEL)):
        return mirror
    for channel in _urls(settings.get("channels")):
        if channel.endswith(f"/{CHANNEL}"):
            return channel
    for server in _urls([_mapping(settings, "custom_channels").get(CHANNEL), settings.get("channel_alias")]):
        return f"{server}/{CHANNEL}"
    return CHANNEL


def _mapping(settings: Mapping[str, Any], name: str) -> Mapping[str, Any]:
    value = settings.get(name)
    return value if isinstance(value, dict) else {}


def _urls(values: object) -> list[str]:
    if not isinstance(values, list):
        return []
    return [value.rstrip("/") for value in values if _is_url(value)]


def _is_url(value: object) -> bool:
    return isinstance(value, str) and "://" in value


def _read_file(file: Path) -> dict[str, Any]:
    try:
        settings = yaml.safe_load(file.read_bytes())  # as bytes, so that it detects UTF-16
    except yaml.YAMLError:
        # Its own message quotes the line, which may contain a password.
        raise SetupError(f"{file} is not valid YAML.", do="Fix that file and try again.") from None
    return settings if isinstance(settings, dict) else {}
