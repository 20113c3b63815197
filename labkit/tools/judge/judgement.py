"""The findings of all trials of a program: for a terminal, for a notebook, and for the pages of a build.

docs/own-system/judge.md describes the formats.
"""

from collections.abc import Mapping
from dataclasses import asdict, dataclass
from typing import Any
from xml.etree import ElementTree

from labkit.base.markup import fragment, render
from labkit.base.words import listed, plain, plural
from labkit.results.table_text import html_table
from labkit.tools.judge.verdicts import Verdict

_COLORS = dict.fromkeys(Verdict, "#8A8A8A") | {
    Verdict.PASSED: "#009E73",
    Verdict.WARNING: "#B87A00",
    Verdict.FAILED: "#D55E00",
}
# Programs read these values in the JSON, so they differ from the labels that people see.
_JSON_VALUES = {
    Verdict.PASSED: "passed",
    Verdict.FAILED: "failed",
    Verdict.WARNING: "warning",
    Verdict.NOT_SHOWN: "not shown",
    Verdict.LEFT_OUT: "left out",
}
_LABELS = {Verdict.WARNING: "Warning", Verdict.NOT_SHOWN: "Inconclusive", Verdict.LEFT_OUT: "Skipped"}


@dataclass(frozen=True)
class Finding:
    """The result of one trial.

    Attributes:
        trial: The trial's title, such as "The connection drops mid-task".
        verdict: The outcome of the trial.
        what: A description of what happened.
        evidence: The task counts behind the verdict, such as ``{"tasks": 8, "redelivered": 1}``.
        do: Advice on what to change, or an empty string.
        name: The trial's name in ``TRIALS``, such as "cut".
        allowed: True if this trial is allowed to fail.
    """

    trial: str
    verdict: Verdict
    what: str
    evidence: Mapping[str, int]
    do: str = ""
    name: str = ""
    allowed: bool = False

    @property
    def counts(self) -> str:
        """The evidence on one line, such as "8 tasks, 8 acknowledged, 1 redelivered"."""
        return ", ".join(
            plural(number, "task") if name == "tasks" else f"{number} {name}"
            for name, number in self.evidence.items()
        )

    @property
    def sentence(self) -> str:
        """What happened, labeled with the verdict unless the trial simply passed or failed."""
        label = _LABELS.get(self.verdict, "")
        if self.counts_as_known:
            label = f"{label or 'Failed'} (allowed)"
        return f"{label}: {self.what}" if label else self.what

    @property
    def counts_as_known(self) -> bool:
        """True if the trial failed, was inconclusive or gave a warning, but is allowed to."""
        return self.allowed and self.verdict in (Verdict.FAILED, Verdict.NOT_SHOWN, Verdict.WARNING)


@dataclass(frozen=True)
class Judgement:
    """The results of all the trials for one worker. It prints as a report, and a notebook displays it as a table.

    Attributes:
        program: The worker's name, such as "worker.py".
        findings: One ``Finding`` per trial.
        consumed: False if the worker never started consuming, so that no trial could run.
    """

    program: str
    findings: tuple[Finding, ...]
    consumed: bool = True

    @property
    def passed(self) -> bool:
        """True if at least one trial ran and none failed or was inconclusive, apart from those that are allowed to.

        Warnings don't count against the worker.
        """
        nothing = not self.consumed or self.verdicts == {Verdict.LEFT_OUT}
        return not nothing and not self.verdicts & {Verdict.FAILED, Verdict.NOT_SHOWN}

    @property
    def verdicts(self) -> set[Verdict]:
        """The verdicts that occurred, not counting allowed failures and warnings."""
        return {finding.verdict for finding in self.findings if not finding.counts_as_known}

    @property
    def sentence(self) -> str:
        """A summary, such as "worker.py passed 10 of 12 trials; 1 failed and 1 was skipped."."""
        verdicts = [finding.verdict for finding in self.findings]
        others = []
        if failures := verdicts.count(Verdict.FAILED):
            others.append(f"{failures} failed")
        for verdict in (Verdict.NOT_SHOWN, Verdict.LEFT_OUT):
            if count := verdicts.count(verdict):
                others.append(f"{plural(count, 'was', 'were')} {_LABELS[verdict].lower()}")
        warnings = verdicts.count(Verdict.WARNING)
        passes = verdicts.count(Verdict.PASSED) + warnings
        passed = f"{self.program} passed {passes} of {plural(len(verdicts), 'trial')}"
        if warnings:
            passed += f", with {plural(warnings, 'warning')}"
        return f"{passed}; {listed(others)}." if others else f"{passed}."

    def __repr__(self) -> str:
        lines, before = [], None
        for finding in self.findings:
            if finding.do and (finding.what, finding.do) == before:  # what decides one trial may decide all
                lines.append(f"{finding.verdict.value} {finding.trial} (same result as above)")
                continue
            before = finding.what, finding.do
            lines += [f"{finding.verdict.value} {finding.trial}", f"    {finding.sentence}"]
            lines += [f"    {finding.counts}"] if finding.evidence else []
            lines += [f"    → {finding.do}"] if finding.do else []
        return "\n".join([*lines, self.sentence])

    def _repr_html_(self) -> str:
        cells = (
            '<b style="color:{{ color }}; font-size:1.3em">{{ finding.verdict.value }}</b>',
            "<b>{{ finding.trial }}</b>",
            "{{ finding.sentence }}{% if finding.do %}<div>→ {{ finding.do }}</div>{% endif %}"
            '<div style="opacity:.75; font-size:.9em">{{ finding.counts }}</div>',
        )
        rows = [
            [fragment(cell, finding=finding, color=_COLORS[finding.verdict]) for cell in cells]
            for finding in self.findings
        ]
        cell_css = "text-align:left; vertical-align:top; padding:.35em .8em; white-space:normal"
        table = html_table(rows, css="font-size:1.1em; max-width:60em", cell_css=[cell_css])
        return render("{{ table }}<b>{{ sentence }}</b>", table=table, sentence=self.sentence)

    def as_json(self) -> dict[str, Any]:
        """Return the results as a dictionary for ``json.dumps``.

        Each trial's ``verdict`` is "passed", "warning", "failed", "not shown" (inconclusive) or "left out" (skipped).
        """
        trials = [asdict(finding) | {"verdict": _JSON_VALUES[finding.verdict]} for finding in self.findings]
        return {"program": self.program, "passed": self.passed, "summary": self.sentence, "trials": trials}

    def as_junit(self) -> str:
        """Return the results as JUnit XML, which GitLab, Jenkins and other CI systems display as a test report.

        An inconclusive trial is reported as an error, and a warning as a passing test with output.
        """
        suite = ElementTree.Element("testsuite", name=f"labkit judge {self.program}")
        kinds = {Verdict.FAILED: "failure", Verdict.NOT_SHOWN: "error", Verdict.LEFT_OUT: "skipped"}
        found = []
        for each in self.findings:
            case = ElementTree.SubElement(suite, "testcase", classname=self.program, name=each.name)
            if each.verdict in kinds:
                found.append("skipped" if each.counts_as_known else kinds[each.verdict])
                message = plain(each.sentence)
                ElementTree.SubElement(case, found[-1], message=message).text = plain(each.do)
            elif each.verdict is Verdict.WARNING:
                ElementTree.SubElement(case, "system-out").text = plain(f"{each.sentence} {each.do}")
        suite.set("tests", str(len(self.findings)))
        for attribute, kind in (("failures", "failure"), ("errors", "error"), ("skipped", "skipped")):
            suite.set(attribute, str(found.count(kind)))
        return ElementTree.tostring(suite, "unicode", xml_declaration=True)

    def as_annotations(self) -> list[str]:
        """Return a GitHub Actions annotation for each failure, warning and inconclusive trial that isn't allowed."""
        kinds = {Verdict.FAILED: "error", Verdict.NOT_SHOWN: "warning", Verdict.WARNING: "warning"}
        found = [each for each in self.findings if each.verdict in kinds and not each.counts_as_known]
        texts = (plain(f"{each.trial}. {each.sentence} {each.do}").replace("%", "%25") for each in found)
        return [
            f"::{kinds[each.verdict]} title={self.program}::{text.replace(chr(10), ' ')}"
            for each, text in zip(found, texts, strict=True)
        ]
