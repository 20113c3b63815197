"""Captions, timelines and task histories name the lab if, and only if, it caused what they show."""

import pytest

from labkit import Run, tables
from labkit.charts.timelines import timeline_text
from labkit.ledger import Kind, Ledger
from labkit.ledger.evidence import FOREIGN
from labkit.ledger.lab_actions import Action, LabAction
from labkit.live.scenes.played_run import PlayedRun
from labkit.results.run_facts.run_history import history_of


def ben_leaves(kind, *actions):
    """Return a run in which Ben connects at 1 s and leaves at 3 s, after which Ada gets his task."""
    ledger = Ledger.from_events(
        [
            (0.3, Kind.PUBLISHED, "1", None, None),
            (1.0, Kind.CONNECTED, None, "Ben", FOREIGN),
            (1.1, Kind.CONNECTED, None, "Ada", FOREIGN),
            (1.2, Kind.DELIVERED, "1", "Ben", None),
            (3.0, kind, None, "Ben", "as the tap saw it"),
            (3.1, Kind.REDELIVERED, "1", "Ada", None),
            (6.0, Kind.ACKNOWLEDGED, "1", "Ada", None),
        ]
    )
    ledger.actions = tuple(LabAction(*action) for action in actions)
    return Run("run", ledger)


def texts(run):
    played = PlayedRun(run)
    played.seek(played.length)
    scene = played.picture().scene()
    history = history_of(run.facts)
    timeline = [timeline_text.title(history), timeline_text.sentence(history)]
    return [scene["say"], scene["caption"], *timeline, repr(tables.task_history(run, "1"))]


@pytest.mark.parametrize(
    ("kind", "action", "words"),
    [
        (Kind.CRASHED, Action.KILL, "s killed"),
        (Kind.CRASHED, Action.STOP, "s stopped"),
        (Kind.STOPPED, Action.STOP, "s stopped"),
        (Kind.DISCONNECTED, Action.CUT, "the lab"),
        (Kind.DISCONNECTED, Action.DROP_ACK, "the lab"),
    ],
)
def test_every_text_names_the_cause_of_a_disconnect_once(kind, action, words):
    caused = texts(ben_leaves(kind, (2.9, action, "Ben")))
    for text, usual in zip(caused, texts(ben_leaves(kind)), strict=True):
        assert text.lower().count(words) == usual.lower().count(words) + 1, text


@pytest.mark.parametrize(
    "action",
    [
        (0.5, Action.KILL, "Ben"),
        (3.5, Action.KILL, "Ben"),
        (2.9, Action.KILL, "Cy"),
        (2.9, Action.CUT, "Ben"),
    ],
)
def test_an_unrelated_action_does_not_explain_a_crash(action):
    assert texts(ben_leaves(Kind.CRASHED, action)) == texts(ben_leaves(Kind.CRASHED))


@pytest.mark.parametrize(("killed", "seconds"), [(2.99, []), (3.01, []), (4.0, [1.0])])
def test_a_disconnected_worker_can_only_keep_working_until_it_is_killed(killed, seconds):
    run = ben_leaves(Kind.DISCONNECTED, (2.9, Action.DROP_ACK, "Ben"), (killed, Action.KILL, "Ben"))
    assert [gap.end - gap.start for gap in history_of(run.facts).blind_spots] == pytest.approx(seconds)
    assert {deed.action for deed in run.facts.interventions} == {Action.DROP_ACK, Action.KILL}
