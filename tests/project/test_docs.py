"""Every link in the READMEs and docs/ leads somewhere, and every command there is accepted as it is written."""

import re
import shlex
from pathlib import Path

import pytest

from labkit.commands import cli

ROOT = Path(__file__).parents[2]
MANUAL = sorted([*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md")])
READMES = sorted([*ROOT.glob("labkit/**/README.md"), *ROOT.glob("tests/**/README.md")])
# Installed packages and tools' caches have READMEs too.
PAGES = MANUAL + [
    page for page in READMES if not re.search(r"/(\.|node_modules/)", page.relative_to(ROOT).as_posix())
]
LINK = re.compile(r"\]\(([^)\s]+)\)")
HEADING = re.compile(r"^#+ (.*)$", re.MULTILINE)
CALL = re.compile(r"^(?:\$ )?(?:\w+=\S+ )*(?:(?:py|python[\d.]*) -m )?labkit(?:$| (.*)$)")


def anchors(page):
    """Return the headings of a page as GitHub links to them."""
    headings = HEADING.findall(re.sub(r"```.*?```", "", page.read_text(encoding="utf-8"), flags=re.DOTALL))
    return {re.sub(r"[^\w\- ]", "", heading.lower()).strip().replace(" ", "-") for heading in headings}


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.relative_to(ROOT).as_posix())
def test_every_link_within_the_repository_leads_somewhere(page):
    broken = []
    for link in LINK.findall(page.read_text(encoding="utf-8")):
        if re.match(r"[a-z]+:", link):
            continue
        path, _, anchor = link.partition("#")
        target = page.parent / path if path else page
        if not target.exists() or (anchor and target.suffix == ".md" and anchor not in anchors(target)):
            broken.append(link)
    assert broken == []


def test_only_the_contributors_pages_link_to_the_source():
    linking = {
        page.name
        for page in MANUAL
        for link in LINK.findall(page.read_text(encoding="utf-8"))
        if re.match(r"[./]*(labkit|tests)/", link)
    }
    assert linking == {"architecture.md", "contributing.md"}


def test_the_index_lists_every_page():
    index = ROOT / "docs" / "index.md"
    listed = {(index.parent / link).resolve() for link in LINK.findall(index.read_text("utf-8"))}
    assert [page for page in MANUAL if page != index and page.resolve() not in listed] == []


def test_every_page_has_a_name_of_its_own():
    """The tests that run the manual's examples look its pages up by name."""
    assert len({page.name for page in MANUAL}) == len(MANUAL)


def commands():
    """Return every command line of the lab that a page shows, in a block or within a sentence."""
    found = {}
    for page in PAGES:
        text = page.read_text(encoding="utf-8")
        for block in re.findall(r"```\w*\n(.*?)```", text, re.DOTALL):
            for line in block.splitlines():
                if call := CALL.match(line.strip()):
                    found.setdefault((call.group(1) or "").strip(), page.name)
        prose = re.sub(r"```.*?```", "", text, flags=re.DOTALL)
        for code in re.findall(r"`([^`]+)`", prose):
            if call := CALL.match(code):
                found.setdefault((call.group(1) or "").strip(), page.name)
    return [line for line in found if not line[:1].isupper()]  # `labkit COMMAND --help` stands for all


@pytest.mark.parametrize("line", commands())
def test_every_command_is_accepted_as_it_is_written(line, capsys):
    words = shlex.split(line.replace("…", ""), comments=True)
    has_command = words and (words[0] == "--version" or not words[0].startswith("-"))
    argv = words if has_command else ["start", *words]
    try:
        if len(argv) > 1:  # alone it is the name of a command in a sentence
            cli._parse(argv)
    except SystemExit as end:  # --help, --version, or a mistake
        assert end.code == 0, f"{line}: {capsys.readouterr().err}"
    with pytest.raises(SystemExit) as end:
        cli._parse([argv[0], "--help"])
    assert end.value.code == 0


def test_the_path_of_a_task_names_code_that_is_in_the_linked_files():
    page = (ROOT / "docs" / "architecture.md").read_text("utf-8").partition("## Where to start")[0]
    steps = re.findall(r"\[`([\w.]+)`\]\(\.\./(.+?\.py)\)", page)
    assert len(steps) >= 8
    for name, file in steps:
        defined = re.findall(r"(?:class|def) (\w+)", (ROOT / file).read_text("utf-8"))
        assert set(name.split(".")) <= set(defined), name


def test_the_map_of_the_folders_matches_the_package():
    page = (ROOT / "docs" / "architecture.md").read_text("utf-8")
    tree = re.search(r"^labkit/$(.*?)^```", page, re.MULTILINE | re.DOTALL)[1]
    drawn = set()
    for indent, names in re.findall(r"^( +)((?:\w+/ *)+)", tree, re.MULTILINE):
        if len(indent) == 2:
            package = ROOT / "labkit" / names.strip()
            drawn.add(package)
        else:
            drawn.update(package / name for name in names.split())
    subdivided = {folder.parent for folder in drawn}
    packages = {file.parent for folder in subdivided for file in folder.glob("*/__init__.py")}
    assert packages - drawn == set()
    assert [folder for folder in drawn if not folder.is_dir()] == []
