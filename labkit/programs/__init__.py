"""Start programs as separate processes, and observe their work.

``Lab.processes`` and ``Lab.program`` return ``Program`` objects, which you can kill, stop and freeze.
"""

from typing import TYPE_CHECKING

from labkit.base.lazy import lazy_attributes

__all__ = ["Program"]

if TYPE_CHECKING:
    from labkit.programs.program import Program
else:
    # A program's guard imports this package without any third-party library.
    __getattr__ = lazy_attributes(__name__, {"Program": "labkit.programs.program:Program"})
