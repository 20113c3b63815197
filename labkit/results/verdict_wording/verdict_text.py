"""Put a verdict into words: a headline, and as many of the findings behind it as fit in 100 words."""

from labkit.results.phrases import SIMULATED
from labkit.results.ranking.verdict import Verdict
from labkit.results.run_facts.notes import is_routine
from labkit.results.verdict_wording import circumstances, consequences
from labkit.results.verdict_wording.answer import TIE, answer
from labkit.results.verdict_wording.word_budget import Priority, Sentence, ended, within_budget

MAX_CAVEAT_WORDS = 35  # before the headline; longer caveats are summarized
MAX_NOTES = 2  # of the runner's; with more, the verdict would have no room for a cause
MORE_NOTES = "See the notes under the full table"


def headline(verdict: Verdict) -> str:
    """Return the main finding, after any caveats about the labels, and without a final period."""
    return " ".join([*_caveats(verdict), _main_finding(verdict)])


def title(verdict: Verdict) -> str:
    """Return the headline for a chart, which has room for only a short form of the caveats."""
    return f"{circumstances.label_warning(verdict.results)} {_main_finding(verdict)}".lstrip()


def text(verdict: Verdict) -> str:
    """Return the whole verdict. It exceeds 100 words only if its answer, its price and its warnings alone do."""
    return " ".join(_chosen(verdict))


def details(verdict: Verdict) -> str:
    """Return the verdict without its headline."""
    return " ".join(_chosen(verdict)[1:])


def notes(verdict: Verdict) -> list[str]:
    """Return the sentences about how the comparison ran that the verdict leaves to the full table."""
    results = verdict.results
    if not any(result.total for result in results):
        return []
    sentences = circumstances.label_caveats(results)
    sentences += [sentence.text for sentence in circumstances.sentences(verdict)]
    if len(results) > 1:
        sentences.append(circumstances.about_text(results, "in_turn"))
    sentences += circumstances.recorded_notes(results)
    shown = [*_caveats(verdict), *_chosen(verdict)]
    return [note for note in dict.fromkeys(map(ended, filter(None, sentences))) if note not in shown]


def _chosen(verdict: Verdict) -> list[str]:
    """Return the sentences of the verdict, the headline first."""
    results = verdict.results
    first = Sentence(f"{headline(verdict)}.")
    if not any(result.total for result in results):
        return [first.text]
    recorded = [note for note in circumstances.recorded_notes(results) if not is_routine(note)]
    sentences = [first, *consequences.sentences(verdict), *circumstances.sentences(verdict)]
    sentences += [Sentence(note, Priority.NOTE) for note in recorded[:MAX_NOTES]]
    chosen = within_budget(sentences)
    has_all_caveats = _caveats(verdict) == circumstances.label_caveats(results)
    if has_all_caveats and all(ended(note) in chosen for note in recorded):
        return chosen
    return within_budget([*sentences, Sentence(MORE_NOTES)])


def _caveats(verdict: Verdict) -> list[str]:
    """Return the caveats about the labels, or a summary and the first caveat if they would crowd out the answer."""
    caveats = circumstances.label_caveats(verdict.results)
    if len(caveats) > 1 and len(" ".join(caveats).split()) > MAX_CAVEAT_WORDS:
        return [circumstances.label_warning(verdict.results), caveats[0]]
    return caveats


def _main_finding(verdict: Verdict) -> str:
    """Return the answer, and say so if it rests on the model or on acks rather than on observed work."""
    finding = answer(verdict)
    if circumstances.about_text(verdict.results, "command") and not _doubts_acks(verdict):
        is_tie = finding.startswith(TIE)
        finding = f"Judging by acks, i{finding[1:]}" if is_tie else f"Judging by acks: {finding}"
    simulated = [result.facts.conditions.simulated for result in verdict.results]
    if not any(simulated):
        return finding
    return f"{SIMULATED if all(simulated) else 'Partly simulated'}: {finding}"


def _doubts_acks(verdict: Verdict) -> bool:
    return verdict.doubt is not None and verdict.doubt.reason == "acks"
