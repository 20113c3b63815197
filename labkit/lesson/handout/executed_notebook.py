"""Run a notebook from top to bottom, or read one with the outputs that it was saved with."""

import asyncio
import os
import re
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import nbformat
from jupyter_core.utils import ensure_event_loop, run_sync
from nbclient import NotebookClient
from nbclient.exceptions import CellExecutionError, CellTimeoutError, DeadKernelError
from nbformat import NotebookNode

from labkit.base.notebook import FOR_READERS_VARIABLE
from labkit.base.words import plural
from labkit.lesson.claims import CHECKS_KEY
from labkit.setup.course_folder import current_course
from labkit.setup.lesson_copies import Copies

CELL_TIMEOUT = 300  # seconds; the longest cell takes twenty on an idle machine
#: Matches the self-checks' line in a notebook saved by an earlier release. Its groups are the number of checks and
#: the RabbitMQ version.
CLAIMS = re.compile(r"✔ (\d+) (?:checks? passed|claims? holds?) on RabbitMQ ([\d.]+)")


@dataclass
class ExecutedNotebook:
    """A notebook together with its outputs.

    Attributes:
        notebook: The notebook's cells and outputs.
        path: The notebook's file.
        seconds: How long the run took, or None if the outputs were read from the file.
        problem: Why the run stopped early, or an empty string.
    """

    notebook: NotebookNode
    path: Path
    seconds: float | None = None  # that the run took; None for saved outputs
    problem: str = ""  # why the run ended early

    @property
    def name(self) -> str:
        """The file name without its extension."""
        return self.path.stem

    @property
    def title(self) -> str:
        """The notebook's first heading, or its name if it has no heading."""
        found = re.search(r"^# +(.+)$", "\n".join(cell.source for cell in self.notebook.cells), re.MULTILINE)
        return found[1] if found else self.name

    @property
    def claims(self) -> dict[str, int]:
        """The number of self-checks that passed, by RabbitMQ version."""
        found: dict[str, int] = {}
        for output in self._outputs():
            for version, count in checks_in(output).items():
                found[version] = found.get(version, 0) + count
        return found

    @property
    def summary(self) -> str:
        """A one-line summary with the title, any failure, the number of checks passed and the duration."""
        parts = [
            f"{plural(count, 'check')} passed on RabbitMQ {version}" for version, count in self.claims.items()
        ]
        if self.seconds is not None:
            parts.append(plural(round(self.seconds), "second"))
        return " · ".join(filter(None, [self.title, self.failure, *parts]))

    @property
    def failure(self) -> str:
        """A description of what went wrong, or an empty string."""
        if self.problem:
            return f"stopped early: {self.problem}"
        return "" if self.good else "a cell failed"

    @property
    def good(self) -> bool:
        """True if every cell ran without an error."""
        return not self.problem and all(output.output_type != "error" for output in self._outputs())

    def _outputs(self) -> list[NotebookNode]:
        return [output for cell in self.notebook.cells for output in cell.get("outputs", ())]


def checks_in(output: NotebookNode) -> dict[str, int]:
    """Return how many self-checks passed, by RabbitMQ version. The result is empty for any other output."""
    if checks := output.get("metadata", {}).get(CHECKS_KEY):
        return {checks["rabbitmq"]: checks["passed"]}
    if line := CLAIMS.match(output.get("data", {}).get("text/plain", "")):
        return {line[2]: int(line[1])}
    return {}


def saved_notebook(path: Path) -> ExecutedNotebook | None:
    """Read a notebook with its saved outputs. Return None if it has no outputs."""
    found = ExecutedNotebook(nbformat.read(path, as_version=4), path)
    return found if found._outputs() else None


def run_notebook(path: Path) -> ExecutedNotebook:
    """Run a notebook in a temporary folder, and return it with its outputs.

    A failing cell doesn't raise an exception; check ``problem`` on the result. You can also call this function from
    another notebook.
    """
    return run_sync(_run)(path, {})


def run_notebooks(
    paths: Sequence[Path], homes: Sequence[Path | None] = (None,)
) -> Iterator[ExecutedNotebook]:
    """Run several notebooks, each in a temporary folder that has the supporting files of the course in use.

    The kernels are shut down if you stop iterating or press Ctrl-C.

    Args:
        paths: The notebooks to run.
        homes: One ``LABKIT_HOME`` folder, with its own broker, for each notebook that may run concurrently. None
            stands for the default folder.

    Yields:
        Each notebook with its outputs, in the order of ``paths``.
    """

    def not_by_nbclient(*_: object) -> None:  # which would report after Ctrl-C that the kernel died
        raise NotImplementedError

    loop = ensure_event_loop(prefer_selector_loop=True)
    loop.add_signal_handler = not_by_nbclient  # type: ignore[assignment, method-assign]
    free: asyncio.Queue[Path | None] = asyncio.Queue()
    for each in homes:
        free.put_nowait(each)

    async def run(path: Path) -> ExecutedNotebook:
        home = await free.get()
        try:
            return await _run(path, {} if home is None else {"LABKIT_HOME": str(home)})
        finally:
            free.put_nowait(home)

    other_tasks = asyncio.all_tasks(loop)
    running = [loop.create_task(run(path)) for path in paths]
    try:
        for task in running:
            yield loop.run_until_complete(task)
    finally:
        # nbclient leaves a cancelled cell's watchdog running, which fails noisily once the kernel is gone.
        unfinished = asyncio.all_tasks(loop) - other_tasks
        for task in unfinished:
            task.cancel()
        loop.run_until_complete(asyncio.gather(*running, *unfinished, return_exceptions=True))
        del loop.add_signal_handler  # other code in this thread shares the loop


async def _run(path: Path, environment: Mapping[str, str]) -> ExecutedNotebook:
    notebook = nbformat.read(path, as_version=4)
    began, problem = time.monotonic(), ""
    with tempfile.TemporaryDirectory(prefix="labkit-") as folder, open(os.devnull, "wb") as nowhere:  # noqa: PTH123
        if current_course():
            Copies(mine=Path(folder)).programs.refresh()
        client = NotebookClient(
            notebook,
            timeout=CELL_TIMEOUT,
            kernel_name="python3",
            store_widget_state=False,
            resources={"metadata": {"path": folder}},
        )
        names = {FOR_READERS_VARIABLE: "1", "JPY_SESSION_NAME": str(path.absolute())}  # as Jupyter names it
        try:
            await client.async_execute(env={**os.environ, **names, **environment}, stderr=nowhere)
        except CellExecutionError as error:
            problem = f"{error.ename}: {error.evalue}"
        except (CellTimeoutError, DeadKernelError, RuntimeError) as error:
            problem = str(error)
    return ExecutedNotebook(
        notebook, path, time.monotonic() - began, problem.splitlines()[0] if problem else ""
    )
