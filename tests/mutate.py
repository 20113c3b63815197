"""Make small changes to ``labkit/results``, one at a time, and report the ones that ``tests/results`` misses.

The changes (*mutants*) are those of mutmut. Its own runner leaves out properties and everything outside a function,
such as thresholds, tables and the defaults of dataclasses, so this script applies mutmut's operators to the whole
module. Each mutant lives in the memory of a forked process, and no file is changed.

It isn't part of CI, and it needs ``fork``, so it doesn't run on Windows::

    .venv/bin/python -m pip install mutmut==3.10.0
    LABKIT_TEST_SEEDS=6 .venv/bin/python tests/mutate.py  # the whole package
    LABKIT_TEST_SEEDS=6 .venv/bin/python tests/mutate.py tables curves/text  # only these modules
    LABKIT_TEST_SEEDS=6 .venv/bin/python tests/mutate.py --sample 30 --seed 1  # a random sample

The script prints the diff of every mutant that survives and a score for each module, and fails if the tests catch less
than 90% overall. Tests that need a broker or a browser are left out, and the variable shortens the tests on random
comparisons. Some mutants can't be caught because they don't change behavior, such as CSS in uppercase.
"""

import argparse
import difflib
import gc
import importlib
import multiprocessing
import os
import random
import signal
import sys
import time
from dataclasses import dataclass
from functools import partial
from importlib.machinery import SourceFileLoader
from itertools import islice
from pathlib import Path
from types import CodeType, FunctionType

import hypothesis
import libcst
import pytest
from libcst.metadata import MetadataWrapper, PositionProvider
from mutmut.mutation.mutators import mutation_operators
from support.runner.needs import needs_of

ROOT = Path(__file__).resolve().parents[1]
PACKAGE = ROOT / "labkit" / "results"
TESTS = ROOT / "tests" / "results"
PROJECT_FOLDERS = (f"{ROOT}/labkit/", f"{ROOT}/tests/")
GOAL = 0.9  # the share of mutants that the tests must catch

PYTEST_OPTIONS = ["-qq", "--tb=native", "--assert=plain", "-p", "no:cacheprovider", "--hypothesis-seed=0"]
# A mutant that uses this much more processor time than the tests normally need is looping forever.
TIME_FACTOR = 3
SPARE_SECONDS = 10


@dataclass(frozen=True)
class Mutant:
    """A module with one change, which is in the body of ``function`` or else takes effect on import.

    A function is identified by its file, its name and its first line.
    """

    path: Path
    line: int
    source: str
    function: tuple[str, str, int] | None

    def compile(self):
        return compile(self.source, str(self.path), "exec", dont_inherit=True)

    def diff(self):
        original = self.path.read_text("utf-8").splitlines()
        lines = list(difflib.unified_diff(original, self.source.splitlines(), n=0, lineterm=""))
        changes = [line for line in lines[2:] if not line.startswith("@@")]
        return "\n".join([f"{self.path.relative_to(ROOT)}:{self.line}", *changes])


def changes_of(path):
    """Yield a function for each mutant of a module, which builds it. Type annotations have no effect, so they stay."""
    wrapper = MetadataWrapper(libcst.parse_module(path.read_text("utf-8")))
    positions = wrapper.resolve(PositionProvider)
    module = wrapper.module

    def walk(node, function):
        yield node, function
        for child in node.children:
            if function is None and isinstance(node, libcst.FunctionDef) and child is node.body:
                start = positions[node.decorators[0] if node.decorators else node].start
                yield from walk(child, (str(path), node.name.value, start.line))
            elif not isinstance(child, libcst.Annotation):
                yield from walk(child, function)

    def build(index, node, replacement, function):
        body = list(module.body)
        body[index] = body[index].deep_replace(node, replacement)
        return Mutant(path, positions[node].start.line, module.with_changes(body=body).code, function)

    for index, statement in enumerate(module.body):
        for node, function in walk(statement, None):
            for node_type, _, operator in mutation_operators:
                for replacement in operator(node) if isinstance(node, node_type) else ():
                    yield partial(build, index, node, replacement, function)


def mutants_of(paths, sample, seed):
    """Return the mutants of these modules by path: all of them, or a random sample of this size."""
    changes = [change for path in paths for change in changes_of(path)]
    if sample:
        random.Random(seed).shuffle(changes)
    mutants = (change() for change in changes)
    valid = (mutant for mutant in mutants if is_valid(mutant.source))
    by_path = {}
    for mutant in islice(valid, sample):
        by_path.setdefault(mutant.path, []).append(mutant)
    return dict(sorted(by_path.items()))


def name_of(path):
    """Return the name of a module on the command line: "tables" or "curves/text"."""
    return path.relative_to(PACKAGE).with_suffix("").as_posix()


def is_valid(source):
    try:
        compile(source, "<mutant>", "exec", dont_inherit=True)
    except SyntaxError:
        return False
    return True


def identity(code):
    return code.co_filename, code.co_name, code.co_firstlineno


def nested_code(code):
    """Yield the code of everything that is defined in this code, outermost first."""
    children = [constant for constant in code.co_consts if isinstance(constant, CodeType)]
    yield from children
    for child in children:
        yield from nested_code(child)


def record_calls():
    """Return a set that collects the package's functions as they are called, until ``sys.settrace(None)``."""
    calls = set()
    folder = str(PACKAGE)

    def on_call(frame, event, argument):
        if frame.f_code.co_filename.startswith(folder):
            calls.add(identity(frame.f_code))

    sys.settrace(on_call)
    return calls


def in_fork(job, *arguments, cpu_seconds=0):
    """Return the result of a job in a silent copy of this process, or "timeout" if it exceeds ``cpu_seconds``."""
    context = multiprocessing.get_context("fork")
    receiver, sender = context.Pipe(duplex=False)

    def work():
        for stream in (sys.stdout, sys.stderr):
            os.dup2(os.open(os.devnull, os.O_WRONLY), stream.fileno())
        signal.setitimer(signal.ITIMER_PROF, cpu_seconds)
        sender.send(job(*arguments))

    process = context.Process(target=work)
    process.start()
    sender.close()
    try:
        return receiver.recv()
    except EOFError:
        process.join()
        if process.exitcode != -signal.SIGPROF:
            raise
        return "timeout"
    finally:
        process.join()


def is_project_module(module):
    file = getattr(module, "__dict__", {}).get("__file__") or ""
    return file.startswith(PROJECT_FOLDERS)


class FastTests:
    """A pytest plugin that leaves out the tests that need a broker or a browser."""

    def pytest_collection(self):
        # The first failing example is enough, and it must not be saved for the next mutant.
        phases = [hypothesis.Phase.explicit, hypothesis.Phase.generate]
        hypothesis.settings.register_profile("mutants", hypothesis.settings(), database=None, phases=phases)
        hypothesis.settings.load_profile("mutants")

    def pytest_collection_modifyitems(self, items):
        items[:] = [item for item in items if not needs_of(item)]


class MutationRun:
    """A pytest plugin that runs the collected tests once for each mutant."""

    def __init__(self, mutants, test_paths):
        self.test_paths = test_paths
        self.mutants = mutants
        self.paths = list(mutants)
        self.caught = 0
        self.total = 0
        self.called_on_import = record_calls()
        self.tests = {}
        self.calls = {}
        self.seconds = {}
        self.functions = {}

    def pytest_runtestloop(self, session):
        sys.settrace(None)
        if session.testsfailed:
            pytest.exit("The tests can't be collected.")
        self.tests = {item.nodeid: item for item in session.items}
        self.prepare()
        scores = [self.try_module(path) for path in self.paths]
        print("", *scores, sep="\n")
        return True

    def prepare(self):
        """Find out which functions each test calls, and load everything that the forks have in common."""
        failed, self.calls, self.seconds, modules = in_fork(self.observe_tests)
        if failed:
            pytest.exit(f"{failed} fails without any mutant.")
        for name in modules:
            importlib.import_module(name)
        for path in self.paths:
            name = name_of(path).replace("/", ".")
            importlib.import_module(f"labkit.results.{name}".removesuffix(".__init__"))
        gc.unfreeze()
        for candidate in gc.get_objects():
            if type(candidate) is FunctionType:
                self.functions.setdefault(identity(candidate.__code__), []).append(candidate)
        gc.freeze()

        # Otherwise, a test that can't run twice in one process would seem to catch every mutant.
        unchanged = Mutant(self.paths[0], 0, self.paths[0].read_text("utf-8"), None)
        if in_fork(self.run_after_import, unchanged, self.test_paths):
            pytest.exit("The tests fail without any mutant when the package is imported again.")

    def observe_tests(self):
        calls = {}
        seconds = {}
        loaded = set(sys.modules)
        for name in self.tests:
            start = time.process_time()
            calls[name] = record_calls()
            failed = self.first_failure([name])
            sys.settrace(None)
            seconds[name] = time.process_time() - start
            if failed:
                break
        new = [name for name, module in sys.modules.items() if name not in loaded and module.__spec__]
        return failed, calls, seconds, new

    def first_failure(self, names):
        """Run these tests, and return the name of the first that fails, or None."""
        for name in names:
            item = self.tests[name]
            item.ihook.pytest_runtest_protocol(item=item, nextitem=None)
            if item.session.testsfailed:
                return name
        return None

    def run_with_function(self, mutant, names):
        """Replace the code of one function, which is much faster than importing and collecting again."""
        code = next(code for code in nested_code(mutant.compile()) if identity(code) == mutant.function)
        for function in self.functions[mutant.function]:
            function.__code__ = code
        return self.first_failure(names)

    def run_after_import(self, mutant, files):
        """Import the project again with the mutant in it, and return True if a test in these files fails."""
        stale = {name for name, module in sys.modules.items() if is_project_module(module)} - {"__main__"}
        sys.meta_path[:] = [finder for finder in sys.meta_path if finder.__module__ not in stale]
        for name in stale:
            del sys.modules[name]
        code = mutant.compile()
        get_code = SourceFileLoader.get_code
        SourceFileLoader.get_code = lambda loader, name: (
            code if loader.path == str(mutant.path) else get_code(loader, name)
        )
        return pytest.main([*PYTEST_OPTIONS, "-x", *map(str, files)], [FastTests()]) != pytest.ExitCode.OK

    def try_module(self, path):
        """Print the mutants of a module that survive, and return a line with its score."""
        # Tests that have just caught a mutant move to the front, since they're likely to catch its neighbors.
        order = sorted(self.tests, key=self.seconds.get)
        users = [name for name in order if any(call[0] == str(path) for call in self.calls[name])]
        files = sorted({self.tests[name].path for name in users}, key=lambda file: path.stem not in file.stem)
        limit = SPARE_SECONDS + TIME_FACTOR * sum(self.seconds.values())
        caught = 0
        total = 0
        for mutant in self.mutants[path]:
            if mutant.function is None or mutant.function in self.called_on_import:
                failure = in_fork(self.run_after_import, mutant, files or self.test_paths, cpu_seconds=limit)
            else:
                names = [name for name in order if mutant.function in self.calls[name]]
                failure = names and in_fork(self.run_with_function, mutant, names, cpu_seconds=limit)
                if failure in order:
                    order.remove(failure)
                    order.insert(0, failure)
            total += 1
            if failure:
                caught += 1
            else:
                print(mutant.diff(), flush=True)
        self.caught += caught
        self.total += total
        return score(name_of(path), caught, total)


def score(name, caught, total):
    return f"{name:<32} {caught:>5}/{total:<5} {caught / total if total else 1:.1%}"


def main():
    modules = {name_of(path): path for path in sorted(PACKAGE.rglob("*.py"))}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("modules", nargs="*", help="modules of labkit/results, such as tables (default: all)")
    parser.add_argument("--sample", type=int, help="try only this many mutants, chosen at random")
    parser.add_argument("--seed", type=int, default=0, help="the seed of the sample (default: 0)")
    parser.add_argument(
        "--tests", nargs="+", default=[TESTS], help="run only these test files, which is faster"
    )
    options = parser.parse_args()
    names = options.modules or list(modules)
    if unknown := [name for name in names if name not in modules]:
        parser.error(f"There is no module {unknown[0]!r}. Use one of these: {', '.join(modules)}.")
    sys.path.insert(0, str(ROOT))
    run = MutationRun(
        mutants_of([modules[name] for name in names], options.sample, options.seed), options.tests
    )
    if status := pytest.main([*PYTEST_OPTIONS, "-s", *map(str, options.tests)], [FastTests(), run]):
        return status
    print(score("total", run.caught, run.total))
    return int(run.caught < GOAL * run.total)


if __name__ == "__main__":
    sys.exit(main())
