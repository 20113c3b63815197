"""Running an exercise's cell without changing it is not a wrong answer."""

from nbformat import v4
from support.notebooks.kernels import client_of, kernel_of, run

from labkit.lesson.kept_programs import digest

CELLS = {
    "setup": """from labkit.exercises.shared.exercise import Exercise, expect
from labkit.lab import Lab
from labkit.lesson import votes
lab = Lab("starter", progress=False)
votes.send = lambda kind, question, answer: print("sent to the class:", answer)
double = Exercise("Double", lambda f: expect(f(2) == 4, "It isn't doubled."), hints=[], solution="def f(n): ...")
program = Exercise("Program", lambda _: expect(False, "No."), hints=[], solution="", takes_file=True)""",
    "function": "def f(n):\n    return n\n\n\ndouble.check(f)",
    "file": "%%keep 01 hello.py\nprint('hello')",
    "check-file": "program.check('hello.py')",
}


def test_starter_code_is_reported_as_not_attempted_until_it_is_changed(broker, tmp_path):
    def output(cell_id, old="", new=""):
        cell = v4.new_code_cell(CELLS[cell_id].replace(old, new), id=cell_id)
        run(client, cell)
        return "".join(part.get("text") or part["data"].get("text/plain", "") for part in cell.outputs)

    cells = [
        v4.new_code_cell(source, id=cell_id, metadata={"labkit": {"checksum": digest(source)}})
        for cell_id, source in CELLS.items()
    ]
    with kernel_of(client_of(v4.new_notebook(cells=cells), tmp_path)) as client:
        output("setup")
        untouched = output("function")
        assert "sent to the class: not attempted" in untouched
        assert "It isn't doubled." in untouched
        assert "sent to the class: wrong" in output("function", "return n", "return 3 * n")
        assert "sent to the class: right" in output("function", "return n", "return 2 * n")
        output("file")
        assert "sent to the class: not attempted" in output("check-file")
        (tmp_path / "hello.py").write_text("print('goodbye')")
        assert "sent to the class: wrong" in output("check-file")
        run(client, v4.new_code_cell("lab.close()"))
