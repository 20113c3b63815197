"""Start programs as separate processes, and observe their work.

``Lab.processes`` and ``Lab.program`` return ``Program`` objects, which you can kill, stop and freeze.
"""

__all__ = ["Program"]

# A program's guard imports this package without any third-party library.
lazy from labkit.programs.program import Program
