"""A run sums itself up in one line, and is the same run after it has been saved and loaded."""

import copy
import json

import pytest
from IPython.lib.pretty import pretty
from support.base.error_messages import explains
from support.results import tapped_runs
from support.results.markup import parse, text_of

from labkit.errors import SavedRunError
from labkit.ledger import Kind, Ledger
from labkit.ledger.events import WHICH_UNKNOWN
from labkit.loads import Load, Loads, Sample
from labkit.results.one_run.run import Run, warning

pytestmark = pytest.mark.quick


def done(at, number, delivery="to"):
    """Return the events of a task that Ada processes for one second."""
    steps = {delivery: at, "start": at, "finish": at + 1, "ack": at + 1}
    return [(time, "Ada", step, number) for step, time in steps.items()]


def run_of(*events, published):
    return Run("emails", tapped_runs.ledger((0, "Ada", "on", "manual"), *events, published=published))


def test_the_summary_counts_every_outcome_and_the_tasks_that_were_done_twice():
    rejected = [(4, "Ada", "to", 3), (4, "Ada", "reject", 3)]
    run = run_of(*done(0, 1), *done(1, 2), *done(2.5, 1, "again"), *rejected, published=4)
    assert run.makespan == 3.5
    assert run.summary() == "2 of 4 tasks done, 1 lost, 1 still queued, 1 done twice; 1 worker, 3.5 s"


def test_an_empty_run_has_a_summary():
    assert Run("nothing", Ledger()).summary() == "0 of 0 tasks done; 0 workers, 0 s"


def test_a_run_with_handed_over_tasks_has_a_total_time_if_another_task_finished():
    handed_over = [(0, "auto.py", "on", "handed over"), (0, "auto.py", "to", 2)]
    run = run_of(*handed_over, *done(0, 1), published=2)
    assert run.summary() == "1 of 2 tasks known to be done, 1 handed over (outcome unknown); 2 workers, 1.0 s"


def test_a_worker_that_left_before_the_first_task_did_not_take_part():
    earlier = [(0, "Ben", "on", "manual"), (1, "Ben", "stop")]
    assert run_of(*earlier, (2, None, "publish", 1), *done(2, 1), published=0).workers == ["Ada"]


@pytest.mark.parametrize(
    ("problems", "shown"),
    [
        (["a"], "a"),
        (["a", "b", "c"], "a; b; c"),
        (["a", "b", "c", "d"], "a; b; c; and 1 more problem"),
        (["a", "b", "c", "d", "e"], "a; b; c; and 2 more problems"),
    ],
)
def test_the_summary_warns_about_the_first_three_problems_and_counts_the_others(problems, shown):
    run = run_of(*done(0, 1), published=1)
    run.ledger.gaps = tuple(problems)
    assert run.summary() == f"1 of 1 task done; 1 worker, 1.0 s. Warning: {shown}."


def test_a_warning_cannot_send_escape_sequences_to_the_terminal():
    run = run_of(published=1)
    run.ledger.gaps = ("\x1b[2J was not recorded",)
    assert "\x1b" not in run.summary()


def test_a_loaded_run_has_the_name_events_counts_and_metadata_that_were_saved(tmp_path):
    run = run_of(*done(0, 1), published=2)
    run.about["seed"] = 7
    run.loads = Loads({"Ada": Load("Ada", 1, 1)})
    path = run.save(str(tmp_path / "run.jsonl"))
    loaded = Run.load(path)
    assert path == tmp_path / "run.jsonl"
    assert (loaded.name, loaded.about, loaded.loads) == ("emails", {"seed": 7}, run.loads)
    assert list(loaded.ledger.events()) == list(run.ledger.events())


def test_a_run_needs_only_a_name_and_a_ledger_to_be_saved(tmp_path):
    loaded = Run.load(Run("nothing", Ledger()).save(tmp_path / "run.jsonl"))
    assert (loaded.about, loaded.loads) == ({}, Loads())


def test_metadata_that_json_does_not_support_is_refused_and_the_older_file_is_kept(tmp_path):
    path = tmp_path / "run.jsonl"
    path.write_text("older")
    with pytest.raises(SavedRunError, match="set is not JSON serializable") as error:
        Run("emails", Ledger(), about={"seeds": {1, 2}}).save(path)
    assert explains(error.value) and "run.about" in error.value.do
    assert path.read_text() == "older"


@pytest.mark.parametrize("content", ["", '["run"]', '{"cells": []}'])
def test_another_kind_of_file_is_not_a_saved_run(tmp_path, content):
    path = tmp_path / "other.json"
    path.write_text(content)
    with pytest.raises(SavedRunError, match="other.json is not a saved run") as error:
        Run.load(path)
    assert explains(error.value) and "Run.save()" in error.value.do


def test_the_error_for_a_missing_file_names_it_and_keeps_the_cause(tmp_path):
    with pytest.raises(SavedRunError, match="missing.jsonl cannot be read") as error:
        Run.load(tmp_path / "missing.jsonl")
    assert explains(error.value) and isinstance(error.value.__cause__, FileNotFoundError)


def test_the_error_for_a_damaged_event_names_the_file(tmp_path):
    path = run_of(*done(0, 1), published=1).save(tmp_path / "damaged.jsonl")
    lines = path.read_text().splitlines()
    lines[-2] = json.dumps([1.0, "NO SUCH KIND"])
    path.write_text("\n".join(lines))
    with pytest.raises(SavedRunError, match="damaged.jsonl"):
        Run.load(path)


def test_the_facts_are_computed_once_and_again_only_after_the_run_has_changed():
    run = run_of(*done(0, 1), published=1)
    run.about["faults"] = []
    first = run.facts
    assert run.facts is first

    run.about["faults"].append({"what": "crash", "worker": "Ada", "after": 1.0})
    second = run.facts
    assert second is not first

    run.ledger.record(Kind.PUBLISHED, "message#2")
    assert run.facts is not second


def test_a_copy_computes_its_own_facts():
    run = run_of(*done(0, 1), published=1)
    facts = run.facts
    assert copy.copy(run).facts is not facts


def test_a_terminal_explains_a_run_unless_it_is_part_of_a_list():
    run = run_of(*done(0, 1), published=1)
    line = "<Run 'emails': 1 of 1 task done; 1 worker, 1.0 s>"
    assert pretty(run) == f"{line}\n{run.explain()}"
    assert pretty([run]) == f"[{line}]"


def test_a_notebook_shows_the_name_as_text():
    run = Run("<emails>", Ledger())
    assert text_of(next(parse(run._repr_html_()).iter("b"))) == "<emails>"


def test_a_simulated_run_says_so_first():
    run = run_of(*done(0, 1), published=1)
    summary = run.summary()
    explanation = run.explain()
    run.about["simulated"] = True
    assert run.summary() == f"Simulated: {summary}"
    assert run.explain() == f"Simulated: {explanation}"


def test_the_summary_admits_that_the_lab_could_only_count_the_missing_tasks():
    run = run_of(published=2)
    run.ledger.record(Kind.LOST, "message#1", note=WHICH_UNKNOWN)
    assert run.facts.unidentified == 1
    assert run.summary().startswith("0 of 2 tasks done")
    assert run.summary().endswith(" (the lab can't tell which tasks are still queued, only how many)")


def test_counts_that_add_up_need_no_warning():
    assert warning(run_of(*done(0, 1), published=1).counts) == ""


@pytest.mark.parametrize(("origin", "expected"), [(None, 2), (0.5, 0.5)])
def test_the_samples_count_from_the_first_task_unless_they_have_an_origin(origin, expected):
    loads = Loads({"Ada": Load("Ada", 1, 1)}, [Sample(3.0, (), 0, 0)])
    loads.origin = origin
    assert Run("emails", tapped_runs.ledger((2, None, "publish", 1)), loads).loads.origin == expected


def test_the_error_for_damaged_counts_names_the_file(tmp_path):
    path = run_of(published=1).save(tmp_path / "damaged.jsonl")
    first, *events = path.read_text().splitlines()
    path.write_text(
        "\n".join([json.dumps({**json.loads(first), "loads": {"samples": [], "final": 7}}), *events])
    )
    with pytest.raises(SavedRunError, match="damaged.jsonl: ") as error:
        Run.load(path)
    assert error.value.do == error.value.__cause__.do
