"""The findings about the workers' prefetch limits."""

from dataclasses import dataclass

from labkit.base.words import plural
from labkit.ledger.windows import Window
from labkit.results.explanation.wording import names, pronouns
from labkit.results.finding import Finding

_UNUSED = {
    "late": "had no effect for {who}, because `basic_qos` was called after `basic_consume`",
    "partial": (
        "had no effect on the consumers that {who} already had, because `basic_qos` was called after `basic_consume`"
    ),
    "erasing": "only removed the channel-wide limit of {who}, because `basic_qos` was called after `basic_consume`",
    "elsewhere": "had no effect for {who}, because there was no `basic_consume` on the same channel",
    "replaced": "had no effect for {who}, because another `basic_qos` replaced it before any consumer used it",
    "quorum": "had no effect for {who}, because quorum queues don't support a channel-wide limit",
}


@dataclass(frozen=True)
class Capacity(Finding):
    """Each of these workers had this window, which was only its widest unless it ``is_steady``."""

    workers: tuple[str, ...]
    window: Window
    is_steady: bool = True
    is_everyone: bool = False

    def text(self) -> str:
        window = self.window
        who = names(self.workers)
        messages = plural(window.limit, "unacknowledged message")
        if not self.is_steady:
            messages = f"at most {messages}"
        if self.is_everyone:
            who = "Each worker"
        elif len(self.workers) > 1:
            messages += " each"
        if window.prefetch and self.is_steady and self.is_everyone:
            return f"With `prefetch_count={window.prefetch}`, each worker could hold {messages}"
        detail = ""
        if window.kept:
            detail = (
                f", including {window.kept:,} that had been delivered to a consumer before it was canceled"
            )
        elif window.channel_wide:
            detail = ", under a channel-wide limit"
        elif window.consumers > 1:
            detail = f", across {window.consumers:,} consumers"
        return f"{who} could hold {messages}{detail}"


@dataclass(frozen=True)
class MixedLimits(Finding):
    """Some workers had a prefetch limit, and the others had set none that applied."""

    limited: tuple[str, ...]
    unlimited: tuple[str, ...]

    def text(self) -> str:
        return f"A prefetch limit applied to {names(self.limited)}, but not to {names(self.unlimited)}"


@dataclass(frozen=True)
class FullWindow(Finding):
    """These workers never answered the messages that filled their ``limit``, so ``others`` got the later ``tasks``."""

    workers: tuple[str, ...]
    limit: int
    tasks: int
    others: tuple[str, ...]

    def text(self) -> str:
        their = pronouns(self.workers[0]).their if len(self.workers) == 1 else "their"
        messages = plural(self.limit, "unacknowledged message")
        tasks = "the next task" if self.tasks == 1 else f"the next {self.tasks:,} tasks"
        return (
            f"{names(self.workers)} stayed at {their} prefetch limit of {messages}, so RabbitMQ delivered {tasks} to"
            f" {names(self.others)}"
        )


@dataclass(frozen=True)
class UnusedLimit(Finding):
    """These workers made a ``basic_qos`` call that had no effect. The ``mistake`` is a ``QosMistake``, or "quorum"."""

    workers: tuple[str, ...]
    prefetch: int
    channel_wide: bool
    mistake: str

    def text(self) -> str:
        arguments = f"prefetch_count={self.prefetch}"
        if self.channel_wide:
            arguments += ", global_qos=True"
        return f"A call with `{arguments}` {_UNUSED[self.mistake].format(who=names(self.workers))}"
