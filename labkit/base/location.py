"""Where this package is (in a checkout, or installed), and which Python runs it. Standard library only."""

import sys
from pathlib import Path

# The checkout, or the site-packages that the package is installed in.
ROOT = Path(__file__).resolve().parents[2]
# By pip or uv. An editable installation counts as a checkout.
INSTALLED = any(ROOT.glob("labkit-*.dist-info"))
SERVES = "LABKIT_PYTHON_SERVES"  # has the interpreter of a running lab: its programs need no further check


def base_python() -> str:
    """Return the Python that ``.venv`` is made from, also if this process runs in ``.venv``."""
    return str(sys._base_executable)  # type: ignore[attr-defined]
