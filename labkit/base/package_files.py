"""Read the files that come with the package, whether it is in a folder or in a zip file."""

import zipimport
from pathlib import Path


def read_text(path: Path) -> str:
    """Return the text of a file whose path was derived from a module's ``__file__``."""
    loader = __spec__.loader
    if isinstance(loader, zipimport.zipimporter) and path.is_relative_to(loader.archive):
        return loader.get_data(str(path)).decode("utf-8").replace("\r\n", "\n")
    return path.read_text(encoding="utf-8")
