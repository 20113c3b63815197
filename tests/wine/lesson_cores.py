"""Run the core of each notebook from top to bottom. pytest collects this file only when it is named."""

from pathlib import Path

import nbformat
import pytest
from support.notebooks.kernels import client_of, core, kernel_of, problems, run

from labkit.brokers import Broker
from wine.selection import notebooks


@pytest.mark.timeout(900)
@pytest.mark.parametrize("name", notebooks())
def test_the_core_runs(name: str, broker: Broker, tmp_path: Path) -> None:
    path = notebooks()[name]
    is_lesson = name[0].isdigit()
    notebook = core(path) if is_lesson else nbformat.read(path, as_version=4)
    with kernel_of(client_of(notebook, tmp_path)) as client:
        for cell in notebook.cells:
            run(client, cell)
    assert problems(notebook) == []
