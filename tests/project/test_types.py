"""The package's types are right, and every name in it that the notebooks use exists: mypy reads all of them."""

import re
import subprocess

import nbformat
import pytest
from support.notebooks.lessons import NUMBERED
from support.project.releases import ROOT

pytestmark = pytest.mark.timeout(900)  # mypy has no cache in a fresh clone, and shares the processors

PRODUCTION_PROGRAMS = ("notebooks/production/producer.py", "notebooks/production/worker.py")
SET_UP = "from labkit import charts, tasks\nfrom labkit.lab import Lab\nlab = Lab('x')\nrun = lab.finish()\n"
WRONG = {  # code, and what mypy has to say about it
    "from labkit.nowhere import it": '"labkit.nowhere"',
    "from labkit.lab import Bench": 'Module "labkit.lab" has no attribute "Bench"',
    "charts.pie(run)": "has no attribute",
    "lab.hire(3)": '"Lab" has no attribute "hire"',
    "lab.finish(title='x')": 'Unexpected keyword argument "title" for "finish" of "Lab"',
    "lab.workers(1, 'q', prefech=1)": 'Unexpected keyword argument "prefech" for "workers" of "Lab"',
    "(ada,) = lab.workers(1, 'q')\nada.dance()": '"Worker" has no attribute "dance"',
    "run.loads.final['Ada'].eaten": '"Load" has no attribute "eaten"',
    "[each.hue for each in run.ledger.spans()]": 'has no attribute "hue"',
    "def of(run2):\n    return charts.pie(run2)": "has no attribute",
}
CHOICES_SET_UP = SET_UP + "from labkit import clients, compare\n"
CHOICES = (  # a call, a valid value, and a value that mypy has to refuse
    ("compare.Strategy(queue_type={!r})", "quorum", "qourum"),
    ("compare.Scenario('', '', '', '', list, (), focus={!r})", "order", "x"),
    ("compare.simulate(focus={!r})", "order", "x"),
    ("lab.compare(focus={!r})", "order", "x"),
    ("compare.Strategy(ack={!r})", "automatic", "auto"),
    ("compare.Strategy(ack_when={!r})", "before", "early"),
    ("compare.Strategy(on_error={!r})", "retry", "again"),
    ("clients.WorkerSettings(crash_when={!r})", "after", "before"),
    ("lab.workers(1, 'q', ack={!r})", "automatic", "auto"),
    ("lab.processes(1, 'q', ack={!r})", "automatic", "auto"),
    ("lab.queue('q', type={!r})", "quorum", "qourum"),
)
CHARTS_OF_RUNS = ("backlog", "comparison", "comparison_charts", "loads", "timeline", "waits")
CHART_ARGUMENTS = ("run", "run.ledger", "run.loads", "[run, run]", "{1: run}")


def sources():
    """Return the code of all notebooks, and the wrong examples, by a name for each."""
    found = {f"wrong_{number}": [SET_UP + code] for number, code in enumerate(WRONG)}
    found["valid_choices"] = [CHOICES_SET_UP, *(call.format(valid) for call, valid, _ in CHOICES)]
    found["invalid_choices"] = [CHOICES_SET_UP, *(call.format(invalid) for call, _, invalid in CHOICES)]
    calls = [f"charts.{chart}({{}})" for chart in CHARTS_OF_RUNS]
    found["valid_charts"] = [SET_UP, *(call.format(runs) for call in calls for runs in CHART_ARGUMENTS)]
    found["invalid_charts"] = [SET_UP, *(call.format("'nonsense'") for call in calls)]
    for path in NUMBERED:
        cells = nbformat.read(path, as_version=4).cells
        found[f"today_{path.stem}"] = [each.source for each in cells if each.cell_type == "code"]
    return found


@pytest.fixture(scope="module")
def errors(mypy, tmp_path_factory):
    """What mypy finds in the package, the production programs, and the code of notebooks."""
    folder = tmp_path_factory.mktemp("sources") / "notebook_code"  # pyproject.toml has settings for it
    folder.mkdir()
    (folder / "__init__.py").touch()
    for name, cells in sources().items():
        code = "\n\n".join(cell for cell in cells if not cell.startswith("%%"))
        code = re.sub(r"^[%!].*", "pass", code, flags=re.MULTILINE)
        (folder / f"code_{name}.py").write_text(code, encoding="utf-8")
    new_module = folder.with_name("new_module.py")
    new_module.write_text("def untyped(argument): ...\n", encoding="utf-8")
    command = [*mypy, "labkit", *PRODUCTION_PROGRAMS, folder, new_module]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, errors="replace")
    assert done.stdout.rstrip().endswith("source files)"), done.stdout[-2000:] + done.stderr
    return done.stdout


@pytest.fixture
def complaints(errors):
    """The names and arguments of labkit that mypy does not find in each of the sources."""
    package = "".join(path.read_text(encoding="utf-8") for path in (ROOT / "labkit").rglob("*.py"))
    # Without nested functions, some of which wrap pika's methods under the same name.
    ours = set(re.findall(r"^ {0,4}(?:class|def) (\w+)", package, re.MULTILINE))
    # If site-packages has labkit.py (checkout_import.py), mypy reports a missing module as one that it has skipped.
    of_a_name = r"has no attribute|Unexpected keyword argument|(?:module named|Skipping analyzing) \"labkit"
    found = {}
    for name, line in re.findall(rf"[/\\]code_(\w+)\.py:\d+: error: (.*(?:{of_a_name}).*)", errors):
        complaint = line.partition("; maybe")[0]
        names = re.findall(r'"([\w.]+)"', complaint)
        owner = names[-1] if "argument" in line else names[0]
        if owner in ours or "odule" in line:
            found.setdefault(name, []).append(line)
    return found


def test_the_types_of_the_package_are_right(errors):
    assert [line for line in errors.splitlines() if line.startswith("labkit")] == []


def test_a_module_that_the_settings_do_not_mention_is_checked_strictly(errors):
    assert re.findall(r"new_module\.py:1: error: .*\[(.+)\]", errors) == ["no-untyped-def"]


def test_only_single_modules_that_exist_are_exempt_from_strict_checks():
    settings = (ROOT / "pyproject.toml").read_text("utf-8")
    overrides = settings.partition("[[tool.mypy.overrides]]")[2].partition("[tool.importlinter]")[0]
    exempt = re.findall(r'"(labkit\b.*?)"', overrides)
    assert exempt and not any(
        name.startswith(("labkit.tools.diagnosis", "labkit.teaching.course")) for name in exempt
    )
    assert [name for name in exempt if not (ROOT / f"{name.replace('.', '/')}.py").is_file()] == []


def test_the_production_programs_pass_strict_type_checking(errors):
    assert re.findall(r"^notebooks[/\\]production.*", errors, re.MULTILINE) == []


def test_every_name_that_notebooks_use_exists(complaints):
    missing = [
        f"{name}: {line}" for name in complaints if not name.startswith("wrong") for line in complaints[name]
    ]
    assert not missing, "\n".join(missing)


def test_a_name_that_does_not_exist_is_reported(complaints):
    for number, said in enumerate(WRONG.values()):
        (line,) = complaints[f"wrong_{number}"]
        assert said in line


def test_a_setting_accepts_only_its_choices(errors):
    assert "code_valid_choices" not in errors
    assert len(re.findall(r"code_invalid_choices\.py:\d+: error: .*\[arg-type\]", errors)) == len(CHOICES)


def test_a_chart_accepts_only_runs(errors):
    assert "code_valid_charts" not in errors
    refusals = re.findall(r"code_invalid_charts\.py:\d+: error: .*\[arg-type\]", errors)
    assert len(refusals) == len(CHARTS_OF_RUNS)
