"""Write docs/reference/commands.md from the commands' help: ``python3 -m labkit.commands.reference_page``.

This reads the parsers instead of what ``--help`` prints, because argparse's layout depends on the Python version and
the terminal, and the usage line names this machine's Python.
"""

import argparse
import itertools
import re
import textwrap
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from labkit.base.paths import ROOT
from labkit.commands import cli

PAGE = ROOT / "docs" / "reference" / "commands.md"
REGENERATE = "python3 -m labkit.commands.reference_page"
WIDTH = 120  # columns
MIN_SHARING_COMMANDS = 3  # for an option to be listed only once; a whole group of options needs only two
INTRODUCTION = f"""# Commands

Run a command with `python3 -m labkit COMMAND`. For example, to follow RabbitMQ's
[tutorial two](https://www.rabbitmq.com/tutorials/tutorial-two-python), run each of these lines in its own terminal:

```
python3 -m labkit broker start
python3 -m labkit worker --prefetch 1
python3 -m labkit send "First task." "Second task.."
```

Add `--help` to a command to read its section of this page, or pass `--version` on its own for the lab's version.
[On Windows](../setup/installing.md#windows), type `py` instead of `python3`.

<!-- Generated. To change it, edit the help in labkit/commands and run: {REGENERATE} -->"""
# The parts of a help text that are shown as code.
CODE = re.compile(
    r"""
    `(?P<marked>[^`]+)`
    | (?<!\w)'(?P<quoted>[\w-]+)'(?!\w)
    | (?<![^\s(])(?:
        '[^']+' | "[^"]+"
        | --?[a-z][\w-]*
        | [^\s(]*(?:[=@*{<_/]|[a-zA-Z]\.[a-z])\S*?(?=[.,;:)]*(?:\s|$))  # a setting, variable, path or URL
    )
    """,
    re.VERBOSE,
)


class Argument(NamedTuple):
    """An option or a positional argument. ``group`` is empty unless the command puts it under a title of its own."""

    syntax: str
    explanation: str
    group: str


def render() -> str:
    """Return the page as Markdown."""
    parsers = {name: argparse.ArgumentParser(add_help=False) for name in cli.COMMANDS}
    for name, parser in parsers.items():
        cli.declare_command(name, parser)
    uses = Counter(argument for parser in parsers.values() for argument in _arguments(parser))
    shared = [
        option for option, count in uses.items() if count >= (2 if option.group else MIN_SHARING_COMMANDS)
    ]
    parts = [INTRODUCTION]
    for reader, commands in cli.COMMANDS_BY_READER.items():
        rows = [f"| [`{name}`](#{name}) | {_sentence(summary)} |" for name, summary in commands.items()]
        parts.append("\n".join([f"| {_sentence(reader)} | What it does |", "|---|---|", *rows]))
    for name, parser in parsers.items():
        parts += _section(name, parser, shared)
    parts += ["## Shared options", *_lists(sorted(shared, key=lambda option: option.group))]
    parts += ["## Exit status", _wrap(_markdown(cli.EXIT_STATUS))]
    return "\n\n".join(parts) + "\n"


def _section(name: str, parser: argparse.ArgumentParser, shared: list[Argument]) -> Iterator[str]:
    """Yield the paragraphs about one command."""
    arguments = list(_arguments(parser))
    yield f"## {name}"
    yield from _description(parser.description or "")
    if positionals := [argument.syntax for argument in arguments if not argument.syntax.startswith("-")]:
        yield f"Usage: `{name} {' '.join(positionals)} [options]`"
    yield from _lists(argument for argument in arguments if argument not in shared)
    if names := [f"`{argument.syntax.split()[0]}`" for argument in arguments if argument in shared]:
        yield _wrap(f"[Shared options](#shared-options): {', '.join(names)}")


def _arguments(parser: argparse.ArgumentParser) -> Iterator[Argument]:
    """Yield the arguments in the order of ``--help``. argparse has no public way to list them."""
    for group in parser._action_groups:
        title = "" if group in (parser._positionals, parser._optionals) else group.title or ""
        for action in group._group_actions:
            if action.help != argparse.SUPPRESS:
                yield Argument(_syntax(action), (action.help or "") % vars(action), title)


def _syntax(action: argparse.Action) -> str:
    """Return how an argument is written, such as "--present [LESSON]"."""
    value = action.metavar or "|".join(map(str, action.choices or ())) or action.dest.upper()
    forms = {0: "", "?": f"[{value}]", "*": f"[{value} ...]", "+": f"{value} ...", None: value}
    return f"{', '.join(action.option_strings)} {forms[action.nargs]}".strip()


def _lists(arguments: Iterable[Argument]) -> Iterator[str]:
    """Yield a bulleted list for each group of arguments, below the group's title."""
    for title, group in itertools.groupby(arguments, key=lambda argument: argument.group):
        if title:
            yield f"**{_sentence(title)}**"
        items = (f"- `{argument.syntax}`: {_sentence(argument.explanation)}." for argument in group)
        yield "\n".join(_wrap(item, indent="  ") for item in items)


def _description(text: str) -> Iterator[str]:
    """Yield a description's paragraphs. Indented lines are examples or a table, and become a code block."""
    for paragraph in text.strip().split("\n\n"):
        for is_indented, lines in itertools.groupby(paragraph.splitlines(), key=lambda line: line[0] == " "):
            if is_indented:
                block = textwrap.dedent("\n".join(lines))
                block, examples = re.subn(r"^labkit ", "python3 -m labkit ", block, flags=re.MULTILINE)
                yield f"```{'' if examples else 'text'}\n{block}\n```"
            else:
                yield _wrap(_sentence(" ".join(lines)))


def _sentence(text: str) -> str:
    markdown = _markdown(text)
    return markdown[:1].upper() + markdown[1:]


def _markdown(text: str) -> str:
    """Return help text with its code marked up, and with links to the pages of the manual that it names."""

    def mark_up(match: re.Match[str]) -> str:
        code = match["marked"] or match["quoted"] or match[0]
        return f"[{code}](../{code.removeprefix('docs/')})" if code.startswith("docs/") else f"`{code}`"

    return CODE.sub(mark_up, text)


def _wrap(markdown: str, indent: str = "") -> str:
    """Return a paragraph with line breaks, none of which is inside code."""
    joined = re.sub(r"`[^`]+`", lambda code: code[0].replace(" ", "\0"), markdown)
    lines = textwrap.fill(
        joined, WIDTH, subsequent_indent=indent, break_long_words=False, break_on_hyphens=False
    )
    return lines.replace("\0", " ")


if __name__ == "__main__":
    PAGE.write_text(render(), encoding="utf-8", newline="\n")
