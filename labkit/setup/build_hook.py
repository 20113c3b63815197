"""A hook for Hatchling that makes ``pip install -e .`` work where Python skips ``.pth`` files."""

import sys
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class EditableHook(BuildHookInterface[Any]):
    """Adds ``checkout_import`` to an editable installation."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        if version != "editable":
            return
        sys.path.insert(0, self.root)
        from labkit.setup import venv_files

        self._folder = tempfile.TemporaryDirectory()  # deleted when the build exits
        module = Path(self._folder.name, venv_files.IMPORT_FILE)
        module.write_bytes(venv_files.import_code(Path(self.root)))
        build_data["force_include_editable"] = {str(module): module.name}
