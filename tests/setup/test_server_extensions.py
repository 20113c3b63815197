"""Jupyter can load every server extension that the lab's configuration names."""

import json

from jupyter_server.extension.manager import ExtensionPackage

from labkit.setup.jupyter_settings import LESSON_KERNEL


def test_every_configured_extension_has_a_loader():
    """Jupyter only logs a warning for an extension that it can't find, and starts without it."""
    config = json.loads((LESSON_KERNEL / "jupyter_server_config.d" / "labkit.json").read_bytes())
    names = config["ServerApp"]["jpserver_extensions"]
    assert len(names) == 4
    for name in names:
        (point,) = ExtensionPackage(name=name, enabled=True).extension_points.values()
        assert point.validate(), name
