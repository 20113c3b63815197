"""Each bug has a visible effect; a fix is accepted, and a change that only hides it is not."""

import pytest
from support.base.machine_load import assert_right, taken_for_calm

from labkit.errors import UsageError
from labkit.exercises import Mark, on_call


@pytest.fixture
def call(lab, tmp_path, monkeypatch):
    """Return a function that starts a system with this bug."""
    monkeypatch.chdir(tmp_path)
    return lambda cause: on_call.start(lab, cause)


def write(name, text):
    (on_call.FOLDER / name).write_text(text, encoding="utf-8")


# Changes that only hide the bug, by its cause, and why they are refused.
HIDDEN = {
    "no prefetch limit": ([], "handled, but the slowest one took"),  # only a comment
    "missing reject": (
        [
            ("basic_consume(queue, work)", "basic_consume(queue, work, auto_ack=True)"),
            ("    channel.basic_ack(method.delivery_tag)\n", ""),
        ],
        "with automatic acknowledgement",
    ),
    "double ack": ([("import pika", "import pica")], "No module named 'pica'"),
}


def with_the_bug_hidden(incident, changes):
    text = incident.cause.broken()["worker.py"] + "# I have looked at it.\n"
    for old, new in changes:
        assert old in text
        text = text.replace(old, new)
    return text


NIGHT_CAUSES = ("double ack",)


@pytest.mark.realtime
@pytest.mark.parametrize(
    "cause",
    [
        pytest.param(cause, marks=pytest.mark.night if cause in NIGHT_CAUSES else ())
        for cause in on_call.CAUSES
    ],
)
def test_an_incident_is_solved_by_fixing_its_bug_and_not_by_hiding_it(call, cause, monkeypatch):
    if cause != "no prefetch limit":  # its backlog needs the whole check to grow
        monkeypatch.setattr(on_call, "ENOUGH", 24)  # emails, among them two that cannot be sent
    incident = call(cause)
    # A backlog shrinks with each acknowledgement, so the effect doesn't show at every moment.
    incident.lab.wait(lambda: incident.cause.shows(incident), "the bug to take effect", on_call.BUG_TIMEOUT)
    assert incident.check().mark is Mark.NOT_ATTEMPTED
    if cause in HIDDEN:
        changes, said = HIDDEN[cause]
        write("worker.py", with_the_bug_hidden(incident, changes))
        with taken_for_calm():
            result = incident.check()
        assert result.mark is Mark.WRONG, f"a change that only hides the bug is accepted: {result.message}"
        assert said in result.message
        write("worker.py", on_call.PROGRAMS["worker.py"])
    file = incident.cause.file
    write(file, on_call.PROGRAMS[file])
    result = incident.check()
    assert_right(result)
    assert incident.cause.why in result.message


def test_an_unknown_cause_is_refused(call):
    with pytest.raises(UsageError, match="(?s)cause can't be 'printer'.*double ack"):
        call("printer")
