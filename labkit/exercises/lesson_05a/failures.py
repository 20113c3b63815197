"""How an item of the checklist fails."""


class Failure(Exception):
    """Raised by a trial that the programs fail.

    Args:
        evidence: What happened, in sentences. Backticks mark code.
        output: What the program printed or raised, if that helps.
        lesson: The number of the lesson to revisit, if it isn't the item's own.
        unusable: The name of the program's file, if further trials with it would show nothing new.
    """

    def __init__(self, evidence: str, *, output: str = "", lesson: str = "", unusable: str = "") -> None:
        super().__init__(evidence)
        self.evidence = evidence
        self.output = output
        self.lesson = lesson
        self.unusable = unusable
