"""A verdict has at most 100 words and keeps its warnings, and a printed comparison takes at most 30 lines."""

import random
from dataclasses import replace

import pytest
from support.results.generated_comparisons import generated
from support.results.simulated_runs import simulated, took, workload

from labkit.compare import SCENARIOS, simulate
from labkit.results import Comparison
from labkit.results.verdict_wording import verdict_text
from labkit.results.verdict_wording.word_budget import Priority, Sentence, within_budget

pytestmark = pytest.mark.quick

LONG_NAME = "our workers with a pool of 8 and a prefetch count of 16, v{}"


def with_long_names(comparison):
    results = [replace(result, name=LONG_NAME.format(number)) for number, result in enumerate(comparison)]
    return Comparison(tuple(results))


def check_limits(comparison, extra_lines=0):
    printed = str(comparison)
    lines = printed.splitlines()
    assert extra_lines or len(comparison.text.split()) <= 100, comparison.text
    assert len(lines) <= 30 + extra_lines and max(map(len, lines)) <= 80, printed
    assert " ".join(printed.split()).startswith(comparison.text)
    assert comparison.text == f"{comparison.headline}. {verdict_text.details(comparison.verdict)}".strip()
    assert lines[-1] == "Print comparison.table() to see every measure."
    measure = comparison.verdict.deciding
    for row in comparison.rows:
        if row.heading == measure.heading:
            assert all(text in printed.split("\n\n")[-1] for text in row.texts), printed


@pytest.mark.parametrize("name", [name for name in SCENARIOS if name != "autoscale"])
def test_every_scenario_fits(name):
    comparison = simulate(scenario=replace(SCENARIOS[name], faults=()))
    check_limits(comparison)
    check_limits(with_long_names(comparison), extra_lines=5)


@pytest.mark.parametrize("seed", range(30))
def test_any_comparison_of_up_to_six_strategies_fits(seed):
    comparison = generated(seed, strategies=[6, 6, 4, 2][seed % 4], workers=random.Random(seed).randint(1, 6))
    check_limits(comparison)
    check_limits(with_long_names(comparison), extra_lines=5)


def words(count, word="word"):
    return " ".join([word] * count)


@pytest.mark.parametrize(("size", "fits"), [(50, True), (51, False)])
def test_a_sentence_is_kept_whole_or_left_out(size, fits):
    cause = Sentence(words(size, "cause"), Priority.CAUSE)
    assert within_budget([cause, Sentence(words(50))]) == [f"{cause.text}."] * fits + [f"{words(50)}."]


@pytest.mark.parametrize(("size", "fits"), [(397, True), (399, False)])
def test_long_words_count_against_the_room_on_the_screen(size, fits):
    assert len(within_budget([Sentence("a" * 300), Sentence("b" * size, Priority.CAUSE)])) == 1 + fits


def test_sentences_are_chosen_by_priority_and_keep_their_order():
    sentences = [
        Sentence(words(50, "cause"), Priority.CAUSE),
        Sentence("Context", Priority.CONTEXT),
        Sentence(words(51, "evidence"), Priority.EVIDENCE),
        Sentence(""),
        Sentence("Context.", Priority.CONTEXT),
    ]
    assert within_budget(sentences) == ["Context.", f"{words(51, 'evidence')}."]


@pytest.mark.parametrize(("size", "expected"), [(96, "The whole long sentence."), (97, "Its gist.")])
def test_a_required_sentence_that_does_not_fit_gives_way_to_its_gist(size, expected):
    required = Sentence("The whole long sentence", gist="Its gist")
    assert within_budget([Sentence(words(size)), required])[1:] == [expected]


def test_warnings_stay_even_if_they_exceed_the_limit():
    caveat = f"{words(100)}."
    about = {"caveats": [caveat], "simulated": True, "random_workload": True, "speed_up": 2}
    text = took(2.0, 2.4, about=about).text
    assert all(part in text for part in (caveat, "Simulated", "may be chance", "2× speed", "Assumed goal"))


def test_the_price_and_the_cost_stay_even_if_the_warnings_take_all_the_room():
    tasks = workload(10, *[1] * 30)
    about = {"focus": "finish", "caveats": [f"{words(100)}."]}
    eager = simulated("short first", tasks, 2, prefer=lambda task: -task.cost, about=about)
    comparison = Comparison(
        (simulated("in order", tasks, 1, about=about), eager, simulated("c", tasks, 2, about=about))
    )
    measure, other, winner = comparison.verdict.price
    assert (measure.heading, measure.value(winner), measure.value(other)) == ("Total time", 25, 20)
    assert "25 s, versus 20 s" in comparison.text and "50 worker-seconds" in comparison.text


@pytest.mark.parametrize(("count", "shown"), [(2, 2), (3, 2)])
def test_notes_that_do_not_fit_are_under_the_full_table(count, shown):
    notes = [f"Setting {number} had no effect." for number in range(count)]
    comparison = took(2.0, 3.0, about={"notes": notes})
    assert [note for note in notes if note in comparison.text] == notes[:shown]
    assert comparison.text.endswith("See the notes under the full table.") is (count > shown)
    for output in (" ".join(comparison.table().split()), comparison._repr_html_()):
        assert [output.count(note) for note in notes] == [1] * count


@pytest.mark.parametrize(("size", "is_summarized"), [(17, False), (18, True)])
def test_long_caveats_are_summarized_and_listed_under_the_full_table(size, is_summarized):
    caveats = [f"{words(18, 'first')}.", f"{words(size, 'second')}."]
    comparison = took(2.0, 3.0, about={"caveats": caveats})
    start = f"2 strategies may not have run as labeled. {caveats[0]}" if is_summarized else " ".join(caveats)
    assert comparison.headline == f"{start} {took(2.0, 3.0).headline}"
    assert ("See the notes" in comparison.text) is is_summarized
    assert " ".join(comparison.table().split()).count(caveats[1]) == 1


def test_routine_notes_are_only_under_the_full_table():
    comparison = simulate(["prefetch", "priority-queue"], [5, 1, 1, 5])
    for note in ("The model adds", "count as short", "had no priorities"):
        assert note not in str(comparison)
        assert note in " ".join(comparison.table().split())
    assert "See the notes" not in comparison.text


def test_rows_that_neither_decide_nor_differ_are_left_out():
    tasks = workload(*[1.0] * 6)
    printed = str(Comparison((simulated("a", tasks, 3), simulated("b", tasks, 3))))
    assert [line.split("  ")[0] for line in printed.split("\n\n")[-1].splitlines()[2:-1]] == ["Total time"]


def test_strategies_that_do_not_fit_side_by_side_get_a_line_each():
    comparison = took(2.0, 3.0, 4.0, 5.0, 6.0, 7.0)
    named = Comparison(tuple(replace(result, name=f"strategy {result.name * 4}") for result in comparison))
    head, _, first, *_ = str(named).split("\n\n")[-1].splitlines()
    assert head.split()[:3] == ["Strategy", "Total", "time"]
    assert first.split()[:4] == ["strategy", "aaaa", "2.00", "s"]
