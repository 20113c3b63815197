"""Import labkit from a checkout, without a ``.pth`` file. ``venv_files`` turns this into ``site-packages/labkit.py``.

Python skips hidden ``.pth`` files, and macOS hides everything inside a ``.venv`` that iCloud syncs.
"""

import importlib.machinery
import importlib.util
import sys

CHECKOUT = ""  # filled in when this file is copied


def _replace_with_package() -> None:
    spec = importlib.machinery.PathFinder.find_spec("labkit", [CHECKOUT])
    if spec is None or spec.loader is None:
        raise ModuleNotFoundError(
            f"The lab has been moved or deleted from {CHECKOUT}. In its new folder, run `python3 -m labkit` or"
            " `pip install -r requirements.txt`.",
            name="labkit",
        )
    package = importlib.util.module_from_spec(spec)
    sys.modules["labkit"] = package
    spec.loader.exec_module(package)


if __name__ == "labkit":
    _replace_with_package()
elif __name__ == "__main__":
    _replace_with_package()
    sys.exit(importlib.import_module("labkit.commands.cli").main())
