"""What a script's code says about whether any work follows the ack."""

import ast
import contextlib
import textwrap

import pytest
from hypothesis import given
from hypothesis import strategies as st

from labkit.programs.callback_code import CallbackCode

ACK = "channel.basic_ack(method.delivery_tag)"


def script(body):
    indented = textwrap.indent(body, "    ")
    return f"def work(channel, method, properties, body):\n{indented}\nchannel.basic_consume('q', work)\n"


STEP = st.sampled_from(["send()", "print(1)"])
NESTING = [
    "if yes:\n{0}\nelse:\n    send()",
    "if not yes:\n    send()\nelse:\n{0}",
    "with lock:\n{0}",
    "try:\n{0}\nexcept KeyError:\n    send()",
    "try:\n{0}\nfinally:\n    send()",
    "try:\n{0}\nexcept KeyError:\n    pass\nelse:\n    send()",
    "try:\n    send()\nfinally:\n{0}",
]


@given(
    st.lists(st.tuples(st.sampled_from(NESTING), st.lists(STEP | st.just("return"), max_size=2)), max_size=3)
)
def test_work_follows_an_ack_exactly_if_running_the_callback_shows_it(levels):
    body = ACK
    for nesting, later in levels:
        body = nesting.format(textwrap.indent("\n".join([body, *later]), "    "))
    source = script(f"send()\n{body}")
    calls = []

    class Channel:
        delivery_tag = 1

        def basic_ack(self, tag):
            calls.append("ack")

    names = {"send": lambda: calls.append("send"), "yes": True, "lock": contextlib.nullcontext(), "print": id}
    exec(source.partition("\nchannel.basic_consume")[0], names)
    names["work"](Channel(), Channel(), None, b"")
    line = source[: source.index(ACK)].count("\n") + 1
    assert CallbackCode(ast.parse(source)).work_follows([line]) == (calls[-1] == "send")


@pytest.mark.parametrize(
    "leave", ["os._exit(1)", "os.kill(os.getpid(), 9)", "connection.close(); sys.exit()"]
)
def test_exiting_after_an_ack_is_not_work(leave):
    body = f"send()\n{ACK}\nif is_last:\n    {leave}"
    assert not CallbackCode(ast.parse(script(body))).work_follows([3])
    assert CallbackCode(ast.parse(script(f"{body}\nsend()"))).work_follows([3])


@pytest.mark.parametrize(
    ("body", "is_done"),
    [
        (f"send()\nprint('sent', body)\n{ACK}", True),
        (f"send()\nprint(\n    f'sent {{body}}',\n)\n{ACK}", True),
        (f"print('sent', body)\nsend()\n{ACK}", False),
        (f"send()\nprint('done', body)\n{ACK}", False),
    ],
)
def test_a_line_ends_the_work_only_if_nothing_but_the_ack_follows_it(body, is_done):
    assert CallbackCode(ast.parse(script(body))).is_done_after_printing("sent") == is_done
