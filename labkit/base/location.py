"""Where this package is: in a checkout, or installed into an environment. Standard library only."""

from pathlib import Path

# The checkout, or the site-packages that the package is installed in.
ROOT = Path(__file__).resolve().parents[2]
# By pip or uv. An editable installation counts as a checkout.
INSTALLED = any(ROOT.glob("labkit-*.dist-info"))
