"""Format the names and times that appear in sentences about runs."""

from collections.abc import Sequence

from labkit.base.words import called, duration, plain, some

MAX_NAME_LENGTH = 60  # characters of a name in a sentence

SIMULATED = "Simulated"
SIMULATED_NOTE = "These numbers are simulated, not measured on a broker."


def one_line(text: str) -> str:
    """Return a user's text without line breaks and control characters."""
    return plain(" ".join(text.split()))


def quoted(name: str) -> str:
    """Return a name for a sentence. Without quotes, "no prefetch limit lost 3 tasks" would mislead."""
    return f"“{called(one_line(name), MAX_NAME_LENGTH)}”"


def worker_names(names: Sequence[str]) -> str:
    """Return the names of workers as a list in a sentence."""
    return some([called(one_line(name)) for name in names], 3)


def capitalized(clause: str) -> str:
    """Return the clause with a capital first letter, leaving the other letters as they are."""
    return clause[:1].upper() + clause[1:]


def time_range(values: Sequence[float]) -> str:
    """Return the shortest and the longest of some times: "2.1 s to 2.4 s"."""
    low = duration(min(values))
    high = duration(max(values))
    return low if low == high else f"{low} to {high}"


def factor_text(factor: float) -> str:
    """Format a speed-up: "2.5×", "50,000×"."""
    return f"{factor:,.10g}×"


def speed_up_note(speed_up: float) -> str:
    """Return what a chart or a picture says about a speed-up, or "" if there was none."""
    if speed_up == 1:
        return ""
    change = "Sped up" if speed_up > 1 else "Slowed down"
    return f"{change} to {factor_text(speed_up)} speed; times are in the workload's own units."
