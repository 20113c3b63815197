"""Write a scene as text, for a terminal and for pages that don't run scripts."""

import html
import textwrap
from collections.abc import Sequence

from labkit.base.words import called, plural
from labkit.live.scenes.scene import Pool, Scene, Token, WorkerRow
from labkit.results.phrases import speed_up_note

WIDTH = 80  # characters
MAX_LABELS = 8  # in a list of tasks
MAX_RUNNING = 4  # tasks of a pool whose progress is shown
BAR_LENGTH = 10  # characters
TITLE_WIDTH = 28  # characters of a strategy's name


def scene_text(scene: Scene) -> str:
    """Return the caption, then a line for each queue, each worker and each group of unfinished tasks."""
    if "lanes" in scene:
        return _race_text(scene)
    lines = [scene["title"], *textwrap.wrap(scene["caption"], WIDTH)]
    for queue in scene["queues"]:
        status = "gone" if queue["gone"] else f"{queue['count']} ready"
        lines.append(_line(queue["name"] or "queue", status, _labels(queue["tokens"], queue["count"])))
        if unacked := queue["unacked"]:
            kept = f"kept by RabbitMQ: {_labels(queue['outlines'], unacked)}"
            lines.append(_line("", f"{unacked} unacked", kept))
    for worker in scene["workers"]:
        lines.append(_line(worker["name"], worker["status"], _work(worker, scene["final"])))
        if (pool := worker["pool"]) and pool["busy"] and pool["slots"]:
            lines.append(_line("", "", _running(pool)))
        if worker["skipped"]:
            skipped = [
                token for token in worker["tray"] + worker["buffer"] if token.look.startswith("skipped")
            ]
            lines.append(_line("", "", f"{worker['skipped']} skipped: {_labels(skipped, worker['skipped'])}"))
    if scene["moreWorkers"]:
        lines.append(f"and {plural(scene['moreWorkers'], 'more worker')}")
    for group in scene["bins"]:
        labels = _labels(group["tokens"], group["count"])
        if group["beside"] is not None:
            labels += f" (from {scene['queues'][group['beside']]['name'] or 'the queue'})"
        lines.append(_line(group["title"], str(group["count"]), labels))
    lines += [scene["metrics"], *_speed_up_notes([scene])]
    return "\n".join(line[:WIDTH] for line in lines if line)


def _race_text(scene: Scene) -> str:
    """Return the caption, then two lines for each strategy: its progress, and how many tasks each worker has done."""
    lines = [scene["title"], *textwrap.wrap(scene["caption"], WIDTH)]
    for lane in scene["lanes"]:
        finished = [worker["finished"] for worker in lane["workers"]]
        filled = BAR_LENGTH * lane["done"] // max(1, lane["total"])
        lines.append(f"{called(lane['title'], TITLE_WIDTH):<{TITLE_WIDTH}} {_bar(filled)} {lane['status']}")
        details = [lane["finding"]]
        if ready := sum(queue["count"] for queue in lane["queues"]):
            details.append(f"{ready:,} ready")
        if unacked := sum(queue["unacked"] for queue in lane["queues"]):
            details.append(f"{unacked:,} unacked")
        if finished:
            details.append(f"per worker: {' '.join(map(str, finished))}")
        details += [
            f"{worker['name']} {worker['status']}"
            for worker in lane["workers"]
            if worker["status"] in ("crashed", "killed")
        ]
        lines.append(f"  {'; '.join(filter(None, details))}".rstrip())
    lines += _speed_up_notes(scene["lanes"])
    return "\n".join(line[:WIDTH] for line in lines if line)


def _speed_up_notes(scenes: Sequence[Scene]) -> list[str]:
    return [speed_up_note(factor) for factor in sorted({scene.get("speedUp", 1) for scene in scenes})]


def _bar(filled: int) -> str:
    return "█" * filled + "░" * (BAR_LENGTH - filled)


def still(scene: Scene) -> str:
    """Return a scene as HTML that needs no script."""
    return f'<pre class="lk-still">{html.escape(scene_text(scene))}</pre>'


def _line(name: str, status: str, details: str) -> str:
    return f"{name[:15]:<15} {status:<12} {details}".rstrip()


def _labels(tokens: Sequence[Token], count: int) -> str:
    labels = [token.label for token in tokens[:MAX_LABELS]]
    if count > len(labels):
        labels.append(f"+{count - len(labels)}")
    return " ".join(labels)


def _running(pool: Pool) -> str:
    """Return the tasks in a pool's slots, each with its progress: "3 (40%), 5 (10%)"."""
    tasks = [
        f"{token.label} ({slot['progress']:.0%})" for slot in pool["slots"] if (token := slot["current"])
    ]
    if len(tasks) > MAX_RUNNING:
        tasks[MAX_RUNNING:] = [f"+{len(tasks) - MAX_RUNNING}"]
    return ", ".join(tasks)


def _work(worker: WorkerRow, final: bool) -> str:
    finished = f"{worker['finished'] - worker['skipped']} {worker['word']}"
    pool = worker["pool"]
    is_busy = pool["busy"] > 0 if pool else worker["current"] is not None
    if final and worker["tray"] and not worker["waiting"] and not is_busy:
        done = [token for token in worker["tray"] if not token.look.startswith("skipped")]
        return f"{finished}: {_labels(done, worker['finished'] - worker['skipped'])}".removesuffix(": ")
    current = ""
    if pool:
        current = f"{pool['busy']} of {pool['size']} busy"
    elif worker["current"] is not None:
        filled = round(BAR_LENGTH * worker["progress"])
        current = f"{worker['current'].label:>3} {_bar(filled)}"
    return f"{finished:<15} {current:<14} {_labels(worker['buffer'], worker['waiting'])}"
