"""Lesson 05a, write your own worker: one check that puts the learner's producer and worker through real faults."""

import shutil
import tempfile
from functools import partial
from pathlib import Path

from labkit.exercises.lesson_05a.checklist import ITEMS, Tick, is_empty, run_checklist
from labkit.exercises.lesson_05a.checklist_card import checklist_passage
from labkit.exercises.lesson_05a.store_control import STORE_FILE
from labkit.exercises.lesson_05a.workbench import ProgramFiles
from labkit.exercises.shared.check_lab import open_lab
from labkit.exercises.shared.exercise import Feedback, NotAttempted, Wrong
from labkit.exercises.shared.solution_files import solution_files
from labkit.exercises.shared.texts import Texts
from labkit.lab import Lab
from labkit.lesson.edited_programs import save_edited_program

texts = Texts("lesson_05a")


@partial(texts.exercise, takes_file=True)
def programs(answer: object) -> str:
    files = _files_in(answer)
    if is_empty(files.producer) and is_empty(files.worker):
        raise NotAttempted(
            f"Write {files.producer.name} and {files.worker.name} in the cells above, run those cells to save the"
            " files, and then run this cell again. If you get stuck, the next cell has hints."
        )
    with open_lab() as lab:
        results = run_checklist(lab, files).values()
    passed = sum(result.tick is Tick.PASSED for result in results)
    feedback = Feedback.of(checklist_passage(results), f"{passed} of {len(ITEMS)}")
    if passed < len(ITEMS):
        raise Wrong(feedback)
    return feedback


def _files_in(answer: object) -> ProgramFiles:
    match answer:
        case [str() | Path() as producer, str() | Path() as worker] if (
            Path(producer).name != Path(worker).name
        ):
            return ProgramFiles(Path(producer).absolute(), Path(worker).absolute())
    raise Wrong('Expected the names of two files: ["task_producer.py", "task_worker.py"].')


def own_or_solution(lab: Lab, worker: str) -> str:
    """Return the name of the learner's worker, or, while that file is empty, the path of the solution's worker."""
    save_edited_program(worker)
    if not is_empty(Path(worker)):
        return worker
    print(f"{worker} is still empty, so this run uses the solution's worker.")
    folder = Path(tempfile.mkdtemp(prefix="labkit-solution-"))
    lab.at_end(lambda: shutil.rmtree(folder, ignore_errors=True))
    shutil.copy(STORE_FILE, folder)
    _, source = solution_files(programs.solution_code).values()
    path = folder / Path(worker).name
    path.write_text(source, encoding="utf-8")
    return str(path)
