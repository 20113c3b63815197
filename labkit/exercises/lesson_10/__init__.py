"""Lesson 10, security: a view of what an eavesdropper sees, and two exercises."""

import html
import json
import os
import pickle
import re
import ssl
import tempfile
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from secrets import token_hex
from unittest import mock

import pika
import trustme
from pika.adapters.utils.connection_workflow import AMQPConnectionWorkflowFailed

from labkit.base.markup import fragment
from labkit.base.notebook import show
from labkit.base.words import brief, plural
from labkit.errors import UsageError
from labkit.exercises.lesson_10.tls_parties import (  # noqa: F401 - the notebook finds them here
    Authority,
    Stranger,
    expired,
    order,
    server_context,
    try_rights,
)
from labkit.exercises.shared.call_answer import call_function
from labkit.exercises.shared.exercise import Function, Wrong, expect
from labkit.exercises.shared.texts import Texts
from labkit.experiments import accounts, virtual_host
from labkit.lab import Lab
from labkit.results.table_text import html_table

PASSWORD_BYTES = 8  # random bytes in a password
SHOWN = 1100  # characters of the eavesdropped bytes
UNREADABLE = re.compile(rb"[^ -~]")

texts = Texts("lesson_10")
before, pager = texts.questions("before", "pager")


# ---------------------------------------------------------------- users


def credentials(lab: Lab, name: str) -> pika.PlainCredentials:
    """Return a username and a random password for a user that the notebook is about to create.

    The lab records the user, and deletes it when it closes. The next lab does that if this one is killed. A user from
    an earlier run of the cell is deleted now, so that its permissions don't carry over.

    Raises:
        UsageError: The lab didn't create its virtual host, or somebody else has a user with this name.
    """
    if lab.broker.vhost not in virtual_host.of_labs(lab.management, shared=True):
        raise UsageError(
            "This lesson creates users, so the lab needs an administrator account and its own virtual host.",
            do="Unset LABKIT_AMQP_URL and LABKIT_VHOST to use the lab's own broker.",
        )
    username = accounts.reserve(lab.workspace.session, "users", name)
    lab.management.delete_tenant("users", username)
    return pika.PlainCredentials(username, f"open-sesame-{token_hex(PASSWORD_BYTES)}")


def vhost_name(lab: Lab, name: str) -> str:
    """Return the name for a virtual host that the notebook is about to create. The lab deletes it when it closes."""
    return accounts.reserve(lab.workspace.session, "vhosts", name)


# ---------------------------------------------------------------- what an eavesdropper sees


def readable(data: bytes) -> str:
    """Return the bytes as text, with a dot for each byte that isn't a letter, digit or sign."""
    return UNREADABLE.sub(b"\xb7", data).decode("latin-1")


def show_bytes(heard: Iterable[bytes], *secrets: str) -> str:
    """Show the bytes ``heard`` as an eavesdropper sees them, with the ``secrets`` marked; return them as text."""
    text = readable(b"".join(heard))
    start = max(0, min((at for each in secrets if (at := text.find(each)) >= 0), default=0) - SHOWN // 2)
    part, more = text[start : start + SHOWN], len(text) - SHOWN
    markup = html.escape(part)
    for each in map(html.escape, secrets):
        markup = markup.replace(
            each, f'<b style="background:#A84300; color:#fff; padding:0 .2em; white-space:nowrap">{each}</b>'
        )
    rest = f"… and {plural(more, 'more byte')}" if more > 0 else ""
    style = "white-space:pre-wrap; word-break:break-all; font-size:1.05em; line-height:1.35; max-width:60em"
    # In <pre> because JupyterLab takes a dollar for the beginning of a formula elsewhere.
    show(f"{part}\n{rest}", f'<pre style="{style}">{markup}</pre><div style="opacity:.75">{rest}</div>')
    return text


def show_results(rows: Mapping[str, object]) -> None:
    """Show the result of each attempt: an error with its class and message, anything else as it is."""
    cell = "text-align:left; vertical-align:top; padding:.25em 1em .25em 0; white-space:"
    text, cells = [], []
    for attempted, result in rows.items():
        outcome = cause_of(result)
        name, words = str(outcome), ""
        if isinstance(outcome, BaseException):
            name, words = type(outcome).__name__, error_text(outcome)
        text.append(f"{attempted}: {name} {words}".rstrip())
        cells.append([attempted, fragment("<b>{{ name }}</b><br>{{ words }}", name=name, words=words)])
    table = html_table(
        cells, css="font-size:1.1em; max-width:58em", cell_css=(f"{cell}nowrap", f"{cell}normal")
    )
    show("\n".join(text), table)


def cause_of(result: object) -> object:
    """Return the error behind pika's AMQPConnectionWorkflowFailed, and any other result as it is."""
    if isinstance(result, AMQPConnectionWorkflowFailed):
        attempt = result.exceptions[-1]
        return getattr(attempt, "exception", attempt)
    return result


def error_text(error: BaseException) -> str:
    """Return the code and the message of an error of pika or ssl, without the lab's long queue names."""
    code, words = getattr(error, "reply_code", ""), getattr(error, "reply_text", "")
    # The quote ends where nothing of the broker's message follows, which has quotes of its own.
    quoted = r"""\w+: .*?(?:\((\d+)\) )?(['"])(.*?)\2(?= \(host=|[,)]|$)"""
    wrapped = re.match(quoted, " ".join(map(str, error.args)))
    if wrapped:  # pika has put the broker's message into one of its own
        code, words = wrapped[1] or "", wrapped[3]
    words = getattr(error, "verify_message", "") or words or str(error)
    words = re.sub(r"^.*Error\(\d+, '", "", words)  # of the operating system, or ssl
    text = re.sub(r"\blab-10(-\d+)?\.", "", f"{code} {words}".strip())
    return re.split(r" \(_ssl\.c|',\)", text)[0]


# ---------------------------------------------------------------- which broker do you trust?

_RIGHT, _OTHER = "rabbit.shop", "rabbit.bank"


def _accepts(client: ssl.SSLContext, server: ssl.SSLContext, name: str) -> bool:
    """Return True if the client accepts the server's certificate. Both are in this process: no connection is made."""
    to_server, to_client = ssl.MemoryBIO(), ssl.MemoryBIO()
    ends = [
        client.wrap_bio(to_client, to_server, server_hostname=name),
        server.wrap_bio(to_server, to_client, server_side=True),
    ]
    for _ in range(10):  # each reads what the other has written
        for end in list(ends):
            try:
                end.do_handshake()
                ends.remove(end)
            except ssl.SSLWantReadError:
                continue
            except ssl.SSLError:
                return False
        if not ends:
            return True
    return False


@texts.exercise
def careful(answer: Function) -> str:
    ours = trustme.CA()
    stranger = trustme.CA()
    public = trustme.CA()
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder) / "authority.pem"
        ours.cert_pem.write_to_path(file)
        # This CA stands in for the ones that the system trusts.
        public_file = Path(folder) / "public.pem"
        public.cert_pem.write_to_path(public_file)
        with mock.patch.dict(os.environ, SSL_CERT_FILE=str(public_file)):
            context = call_function(answer, str(file))
    if not isinstance(context, ssl.SSLContext):
        raise Wrong(f"Return the ssl.SSLContext itself. Your function returned {brief(context)}.")
    expect(
        context.protocol != ssl.PROTOCOL_TLS_SERVER,
        "That's a context for a server, but you need one for a client.",
    )
    expect(
        not _accepts(context, server_context(stranger, _RIGHT), _RIGHT),
        "Your client would send its password to an attacker who has signed their own certificate for rabbit.shop.",
    )
    expect(
        _accepts(context, server_context(ours, _RIGHT), _RIGHT),
        "Your client also refuses the right broker. Which certificate authority does it trust?",
    )
    expect(
        not _accepts(context, server_context(ours, _OTHER), _RIGHT),
        "Your client accepts a certificate for rabbit.bank. The signature is valid, but the hostname is wrong.",
    )
    expect(
        not _accepts(context, server_context(public, _RIGHT), _RIGHT),
        "Your client trusts your system's CAs as well as your own, so it accepts a certificate for rabbit.shop from"
        " any of them. ssl.create_default_context() loads them unless you pass it a CA.",
    )
    expect(
        not _accepts(context, expired(ours, _RIGHT), _RIGHT),
        "Your client accepts a certificate that has expired.",
    )
    return "Your client connects to the right broker and refuses all others."


# ---------------------------------------------------------------- bodies

_DEPTH = 100_000  # levels of nesting
_JOB = {"job_id": "1", "operation": "sum", "payload": {"start": 1, "end": 10}}
_BODIES: list[tuple[bytes, object, str]] = [
    (json.dumps(_JOB).encode(), _JOB, "a valid job"),
    (b"{", None, "truncated JSON"),
    (b"", None, "an empty body"),
    (b"\x80\x81", None, "bytes that aren't valid UTF-8"),
    (b'"sum"', None, "JSON that isn't a dictionary"),
    (b"[]", None, "JSON that isn't a dictionary"),
    (b"42", None, "JSON that isn't a dictionary"),
    (pickle.dumps(_JOB), None, "a pickled dictionary"),
    (b"dict(job_id='1')", None, "Python code"),
    (b"1" * 5000, None, "a number with 5,000 digits"),
    (b"[" * _DEPTH, None, "100,000 opening brackets"),
    (b'{"a":' * _DEPTH, None, "100,000 nested objects"),
]


@texts.exercise
def unpack(answer: Function) -> str:
    for body, wanted, what in _BODIES:
        shown = brief(body[:20].decode("latin-1"))
        try:
            found = call_function(answer, body)
        except Wrong as error:
            raise Wrong(f"Given {what} ({shown}), {error}") from None
        if found != wanted:
            raise Wrong(
                f"Given {what} ({shown}), your function returned {brief(found)} instead of {brief(wanted)}."
            )
    return "None of these messages crashes your worker. When unpack returns None, dead-letter the message."


# ---------------------------------------------------------------- on the management page


def three_users(lab: Lab, vhost: str, names: Sequence[str], chosen: str) -> Callable[[], set[str]]:
    """Create these users, of which the ``chosen`` one may see all queues; return a function that gives its names."""
    for name in names:
        lab.user(name, vhost, read="^orders$", tag="monitoring" if name == chosen else "")

    def found() -> set[str]:
        rows = lab.management.get("users")
        prefix = f"{lab.broker.vhost}."
        full = {row["name"] for row in rows if "monitoring" in row["tags"] and row["name"].startswith(prefix)}
        return full | {name.rpartition(".")[2] for name in full}

    return found
