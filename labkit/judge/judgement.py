"""The findings of all trials of a program: for a terminal, for a notebook, and for the pages of a build."""

from __future__ import annotations

import html
from collections.abc import Mapping
from dataclasses import asdict, dataclass
from typing import Any
from xml.etree import ElementTree

from labkit.judge.verdicts import Verdict
from labkit.words import plain, plural

_COLOURS = dict.fromkeys(Verdict, "#8A8A8A") | {
    Verdict.PASSED: "#009E73",
    Verdict.WARNING: "#B87A00",
    Verdict.FAILED: "#D55E00",
}
_WORDS = {
    Verdict.FAILED: "failed",
    Verdict.WARNING: "warning",
    Verdict.NOT_SHOWN: "not shown",
    Verdict.LEFT_OUT: "left out",
}


@dataclass(frozen=True)
class Finding:
    """The result of one trial.

    ``trial`` is its title, ``what`` says what happened, ``evidence`` has the counts that show it ("redelivered": 1),
    and ``do`` says what to change. ``name`` is the trial's name in TRIALS, and ``allowed`` is True if a failure is
    known.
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
        """Return the evidence in a line: "tasks 8, acknowledged 8, redelivered 1"."""
        return ", ".join(f"{name} {number}" for name, number in self.evidence.items())

    @property
    def sentence(self) -> str:
        """Return what happened, after the name of the verdict unless the trial simply passed or failed."""
        said = "" if self.verdict in (Verdict.PASSED, Verdict.FAILED) else f"{_WORDS[self.verdict]}: "
        return f"{said}{self.what}{' (allowed)' if self.counts_as_known else ''}"

    @property
    def counts_as_known(self) -> bool:
        """Return True if this would be a failure or a warning, and is allowed."""
        return self.allowed and self.verdict in (Verdict.FAILED, Verdict.NOT_SHOWN, Verdict.WARNING)


@dataclass(frozen=True)
class Judgement:
    """All findings about one program; a notebook shows them as a table. ``consumed`` is False if it never did."""

    program: str
    findings: tuple[Finding, ...]
    consumed: bool = True

    @property
    def passed(self) -> bool:
        """Return True if at least one trial ran, and none failed or was not shown, apart from allowed ones.

        Warnings don't count against the worker.
        """
        nothing = not self.consumed or self.verdicts == {Verdict.LEFT_OUT}
        return not nothing and not self.verdicts & {Verdict.FAILED, Verdict.NOT_SHOWN}

    @property
    def verdicts(self) -> set[Verdict]:
        """Return the verdicts that were given, without those that are allowed."""
        return {finding.verdict for finding in self.findings if not finding.counts_as_known}

    @property
    def sentence(self) -> str:
        """Return the summary: "worker.py passed 10 of 12 trials, with 1 warning; 1 failed, 1 not shown."."""
        verdicts = [finding.verdict for finding in self.findings]
        others = ", ".join(
            f"{verdicts.count(verdict)} {word}"
            for verdict, word in _WORDS.items()
            if verdict in verdicts and verdict is not Verdict.WARNING
        )
        warnings = verdicts.count(Verdict.WARNING)
        passes = verdicts.count(Verdict.PASSED) + warnings
        passed = f"{self.program} passed {passes} of {plural(len(verdicts), 'trial')}"
        if warnings:
            passed += f", with {plural(warnings, 'warning')}"
        return f"{passed}; {others}." if others else f"{passed}."

    def __repr__(self) -> str:
        lines, before = [], None
        for finding in self.findings:
            if finding.do and (finding.what, finding.do) == before:  # what decides one trial may decide all
                lines.append(f"{finding.verdict.value} {finding.trial}: the same")
                continue
            before = finding.what, finding.do
            lines.append(f"{finding.verdict.value} {finding.trial}: {finding.sentence}")
            lines += [f"    {finding.counts}"] if finding.evidence else []
            lines += [f"    → {finding.do}"] if finding.do else []
        return "\n".join([*lines, self.sentence])

    def _repr_html_(self) -> str:
        cell = '<td style="text-align:left; vertical-align:top; padding:.35em .8em; white-space:normal">'
        rows = ""
        for finding in self.findings:
            colour, sign = _COLOURS[finding.verdict], finding.verdict.value
            what, do = html.escape(finding.sentence), html.escape(f"→ {finding.do}" if finding.do else "")
            counts = f'<div style="opacity:.75; font-size:.9em">{html.escape(finding.counts)}</div>'
            rows += f'<tr>{cell}<b style="color:{colour}; font-size:1.3em">{sign}</b>{cell}<b>'
            rows += f"{html.escape(finding.trial)}</b>{cell}{what}<div>{do}</div>{counts}"
        return f'<table style="font-size:1.1em; max-width:60em">{rows}</table><b>{html.escape(self.sentence)}</b>'

    def as_json(self) -> dict[str, Any]:
        trials = [asdict(each) | {"verdict": _WORDS.get(each.verdict, "passed")} for each in self.findings]
        return {"program": self.program, "passed": self.passed, "summary": self.sentence, "trials": trials}

    def as_junit(self) -> str:
        """Return the XML that GitLab, Jenkins and others show as test results.

        A trial that is not shown is an error, and one with a warning is a passing test with output.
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
                ElementTree.SubElement(case, "system-out").text = plain(f"{each.sentence}. {each.do}")
        suite.set("tests", str(len(self.findings)))
        for attribute, kind in (("failures", "failure"), ("errors", "error"), ("skipped", "skipped")):
            suite.set(attribute, str(found.count(kind)))
        return ElementTree.tostring(suite, "unicode", xml_declaration=True)

    def as_annotations(self) -> list[str]:
        """Return a line for each failure and warning, which GitHub shows on the page of the build."""
        kinds = {Verdict.FAILED: "error", Verdict.NOT_SHOWN: "warning", Verdict.WARNING: "warning"}
        found = [each for each in self.findings if each.verdict in kinds and not each.counts_as_known]
        texts = (plain(f"{each.trial}: {each.sentence}. {each.do}").replace("%", "%25") for each in found)
        return [
            f"::{kinds[each.verdict]} title={self.program}::{text.replace(chr(10), ' ')}"
            for each, text in zip(found, texts, strict=True)
        ]
