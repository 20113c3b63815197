"""Hide passwords and tokens where a program's command or output enters the lab. Standard library only.

Everything behind that point sees ``***`` in their place, so no report, chart or saved file has to remove them.
"""

import json
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any
from urllib.parse import quote, quote_plus, unquote

from labkit.base.words import split_words

MASK = "***"
# Outside a URL or a command, hiding a shorter value, such as the one in USE_TOKEN=1, would garble everything.
MIN_LENGTH = 4
PUBLIC_LOGIN = "://guest:guest@"
ORDINARY_WORDS = ("guest", "true", "false", "none", "null")
FREE_TEXT_FIELDS = ("error", "traceback", "problem", "do")  # of a report; the lab works with the others

# The password in a URL, even with an unescaped @ or /, or a token that takes the place of the whole login.
_URL_LOGIN = re.compile(
    r"""(?P<before>://(?!\[)[^\s:/"']*:(?!\d+[/"'])|://(?=[^\s:/?"']+@))"""
    r"(?P<value>[^\s/]+|(?:(?!://)\S)+)(?=@)"
)
_NAME_PARTS = re.compile(r"[A-Z]?[a-z]+|[A-Z]+(?![a-z])")
_SECRET_NAME = re.compile(
    r"(password|passwd|passphrase|secret|token|credential)s?\b|\bpass\b|.\bpwd\b"
    r"| key\b|(api|secret|access|private)key\b"
)
# Names such as --password-file and --max-tokens only mention a secret.
_HARMLESS_NAME = re.compile(
    r"^(no|max)\b|\b(file|path|dir|directory|stdin|limit|ttl|timeout|queue|name|type|url)$"
    r"|(routing|binding|partition|shard|hash|group|sort|cache|primary|idempotency|public) ?key$"
)
_OPTION = re.compile(r"-[\w.-]+")
_ASSIGNED_NAME = re.compile(r"(?<![\w.-])([\w.-]+)=")
_NEXT_ASSIGNMENT = re.compile(r"[&;](?=[\w.-]+=)|\Z")
_REFERENCE = re.compile(r"\{(name|queue|url|prefetch)\}|\$[A-Z_][A-Z_0-9]*|\$\{\w+\}|")
_SHELL_WORD = re.compile(r"""(?:"(?:\\.|[^"\\])*"|'[^']*'|\\.|\S)+""")


class Secrets:
    """The values to hide in text, in addition to the password in any URL."""

    def __init__(self, values: Iterable[str] = ()) -> None:
        forms = set()
        for value in values:
            # Output is hidden line by line.
            for line in value.splitlines():
                if len(line.strip("* ")) >= MIN_LENGTH and line.lower() not in ORDINARY_WORDS:
                    forms |= _printed_forms(line)
        self._forms = sorted(forms, key=len, reverse=True)

    @classmethod
    def of_program(cls, words: Sequence[str], environment: Mapping[str, str]) -> Secrets:
        """Return the secrets that a program gets in its command and its environment, such as the broker's password."""
        finder = _Finder()
        finder.hide_in_words(words)
        for name, value in environment.items():
            finder.hide_in_word(f"{name}={value}")
        return cls(finder.values)

    def hide(self, text: str) -> str:
        """Return the text with ``***`` in place of each secret."""
        for form in self._forms:
            text = text.replace(form, MASK)
        return hide_url_passwords(text)

    def hide_in_report(self, report: Mapping[str, Any]) -> dict[str, Any]:
        """Return a report from the lab's code inside a program, without the secrets in its errors and tracebacks."""
        hidden = {field: self.hide(report[field]) for field in FREE_TEXT_FIELDS if report.get(field)}
        return {**report, **hidden}


class Command(str):
    """A command line that has ``***`` in place of its secrets wherever it's printed, compared or saved.

    Attributes:
        typed: The command with its secrets, for starting it.
        lacks_secret: True if it arrived with ``***`` in place of a secret, as it does from a saved file.
    """

    typed: str
    lacks_secret: bool

    def __new__(cls, text: str) -> Command:
        """Hide the secrets in ``text``, unless it's a Command already."""
        if isinstance(text, Command):
            return text
        finder = _Finder()
        command = super().__new__(cls, finder.hide_in_line(text))
        command.typed = text
        command.lacks_secret = MASK in finder.values
        return command


def hide_url_passwords(text: str) -> str:
    """Return the text with ``***`` in place of the password in any URL, except for the public login guest:guest."""
    return _Finder().hide_in_urls(text)


def hide_in_command(words: Sequence[str]) -> list[str]:
    """Return the words of a command with ``***`` in place of its secrets."""
    return _Finder().hide_in_words(words)


def is_secret_name(name: str) -> bool:
    """Return True for the name of an option or a variable such as ``--api-key``, ``PGPASSWORD`` or ``authToken``."""
    words = " ".join(_NAME_PARTS.findall(name)).lower()
    return name == "--pwd" or bool(_SECRET_NAME.search(words) and not _HARMLESS_NAME.search(words))


def _printed_forms(value: str) -> set[str]:
    """Return a value as it is, URL-encoded, and escaped as in Python's and JSON's strings."""
    raw = value.encode("utf-8", "replace")
    return {
        value,
        quote(raw),
        quote(raw, safe=""),
        quote_plus(raw),
        repr(value)[1:-1],
        json.dumps(value)[1:-1],
    }


class _Finder:
    """Replaces the secrets that can be recognized by their position, and collects their ``values``."""

    def __init__(self) -> None:
        self.values: list[str] = []

    def hide_in_urls(self, text: str) -> str:
        def replace(login: re.Match[str]) -> str:
            if f"{login[0]}@" == PUBLIC_LOGIN:
                return login[0]
            self.values.append(unquote(login["value"]))
            return login["before"] + self._hide(login["value"])

        return _URL_LOGIN.sub(replace, text)

    def hide_in_words(self, words: Sequence[str]) -> list[str]:
        return [
            self.hide_in_word(word, previous) for previous, word in zip(["", *words], words, strict=False)
        ]

    def hide_in_line(self, line: str) -> str:
        """Keep the spaces and quotation marks, except in the words that change."""
        previous = ""

        def replace(quoted: re.Match[str]) -> str:
            nonlocal previous
            word = _unquoted(quoted[0])
            hidden = self.hide_in_word(word, previous)
            previous = word
            return quoted[0] if hidden == word else _quoted(hidden)

        return _SHELL_WORD.sub(replace, line)

    def hide_in_word(self, word: str, previous: str = "") -> str:
        if _OPTION.fullmatch(previous) and is_secret_name(previous) and not word.startswith("--"):
            return self._hide(word)
        name, equals, value = word.partition("=")
        is_assignment = bool(_ASSIGNED_NAME.fullmatch(name + equals))
        is_script = previous.lower() in ("-c", "-lc", "/c")
        if is_assignment and not is_script:
            if is_secret_name(name):
                return f"{name}={self._hide(value)}"
            return f"{name}={self._hide_in_text(value)}"
        return self._hide_in_text(word)

    def _hide_in_text(self, text: str) -> str:
        """Look inside an argument, which may be a shell script, a URL with a query, or a connection string."""
        if len(_SHELL_WORD.findall(text)) > 1:
            return self.hide_in_line(text)
        text = self.hide_in_urls(text)
        position = 0
        while assignment := _ASSIGNED_NAME.search(text, position):
            position = assignment.end()
            if is_secret_name(assignment[1]):
                value = _NEXT_ASSIGNMENT.split(text[position:])[0]
                text = text[:position] + self._hide(value) + text[position + len(value) :]
        return text

    def _hide(self, value: str) -> str:
        if _REFERENCE.fullmatch(value):
            return value
        self.values.append(value)
        return MASK


def _unquoted(word: str) -> str:
    try:
        return "".join(split_words(word))
    except ValueError:  # an unclosed quotation mark
        return word


def _quoted(word: str) -> str:
    """Quote only where necessary. ``shlex.quote`` would also quote ``***`` and placeholders."""
    if re.search(r"""[\s"'\\]""", word):
        return "'" + word.replace("'", """'"'"'""") + "'"
    return word
