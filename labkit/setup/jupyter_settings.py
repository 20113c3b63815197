"""The configuration of every JupyterLab that the lab starts: a learner's own, and those of a class."""

from __future__ import annotations

from pathlib import Path

from labkit.setup.lesson_copies import FIRST, MINE

# Holds the kernel that loads ``labkit.commands.lesson_kernel``, the server's configuration, and the lab's extension.
LESSON_KERNEL = Path(__file__).with_name("jupyter")
VARIABLES = {"JUPYTER_PATH": str(LESSON_KERNEL), "JUPYTER_CONFIG_PATH": str(LESSON_KERNEL)}
# The environment variable of kernels with the path at which their server shows management pages:
# ``labkit.classroom.management_proxy`` sets it.
FORWARDED = "LABKIT_MANAGEMENT_PATH"
FIRST_PAGE = f"lab/tree/{MINE.name}/{FIRST}"
FIRST_PORT = 8888
