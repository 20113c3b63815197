"""Every third-party package that labkit imports is declared."""

import ast
import re
import sys
import tomllib

from support.commands.terminal import ROOT

# Where the name isn't that of the module.
DISTRIBUTIONS = {"IPython": "ipython", "rattler": "py-rattler", "yaml": "pyyaml"}
# Parts of a declared package's own API, which that package installs in a version that suits it.
COMES_WITH = {
    "PIL": "matplotlib",
    "docutils": "sphinx",
    "jupyter_client": "ipykernel",
    "jupyter_core": "jupyterlab",
    "jupyter_server": "jupyterlab",
    "markupsafe": "jinja2",
    "nbformat": "nbclient",
    "packaging": "jupyterlab",
    "tornado": "jupyterlab",
    "traitlets": "ipywidgets",
}
# Only one command, plugin or benchmark needs each of these, so it's in a requirements file of its own.
OPTIONAL = {"dramatiq", "hatchling", "jupyterhub", "playwright", "py-rattler", "pytest", "pyyaml", "sphinx"}


def imported_distributions():
    modules = set()
    for path in (ROOT / "labkit").rglob("*.py"):
        source = path.read_text(encoding="utf-8")
        # This also matches some docstrings, but it saves parsing the files that can't add anything.
        if set(re.findall(r"^ *(?:lazy )?(?:from|import) (\w+)", source, re.M)) <= modules:
            continue
        for node in ast.walk(ast.parse(source)):
            if isinstance(node, ast.Import):
                modules.update(alias.name.partition(".")[0] for alias in node.names)
            elif isinstance(node, ast.ImportFrom) and not node.level:
                modules.add(node.module.partition(".")[0])
    modules -= {*sys.stdlib_module_names, "labkit", "_typeshed"}
    return {(DISTRIBUTIONS | COMES_WITH).get(module, module).replace("_", "-") for module in modules}


def pinned(*paths):
    return {name for path in paths for name in re.findall(r"^([\w-]+)==", path.read_text("utf-8"), re.M)}


def test_every_imported_package_is_declared_and_pinned():
    imported = imported_distributions()
    dependencies = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]["dependencies"]
    assert imported - {re.match(r"[\w-]+", dependency)[0] for dependency in dependencies} == OPTIONAL
    assert imported - pinned(ROOT / "requirements.txt") == OPTIONAL
    other_files = [ROOT / "tests" / "requirements.txt", *(ROOT / "labkit").rglob("*requirements.txt")]
    assert OPTIONAL - pinned(*other_files) == set()
