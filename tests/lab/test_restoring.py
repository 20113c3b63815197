"""What happens to a cluster when a lesson's Python ends: it is deleted only if the lesson created it."""

import atexit
from pathlib import Path

import pytest

from labkit.lab import restoring


class FoundCluster:
    """A fake cluster of three nodes that records what is done to it."""

    kind, can_restart = "node", True
    nodes = ("a", "b", "c")

    def __init__(self, directory: Path, *, exists: bool, up: tuple[str, ...]) -> None:
        self.directory, self._exists, self._up = directory, exists, up
        self.done: list[str] = []

    def exists(self) -> bool:
        return self._exists

    def up(self) -> tuple[str, ...]:
        return self._up

    def start(self, *nodes: str, on_progress: object) -> None:
        self.done.append(f"start {' '.join(nodes)}")

    def stop(self, on_progress: object) -> None:
        self.done.append("stop")

    def delete(self, on_progress: object) -> None:
        self.done.append("delete")


@pytest.mark.parametrize(
    ("exists", "up", "done"),
    [
        (False, (), ["delete"]),
        (True, (), ["close the labs", "stop"]),
        (True, ("a", "b", "c"), ["close the labs"]),
    ],
    ids=["made by the lesson", "stopped by the user", "running"],
)
def test_only_a_cluster_that_the_lesson_made_is_deleted(monkeypatch, tmp_path, exists, up, done):
    at_exit = []
    monkeypatch.setattr(atexit, "register", at_exit.append)
    cluster = FoundCluster(tmp_path, exists=exists, up=up)
    for _ in range(2):  # the set-up cell is run again: by then the lesson's own cluster exists, too
        restoring.restore_at_exit(cluster, lambda: cluster.done.append("close the labs"))
        cluster._exists = True
    for callback in at_exit:
        callback()
    assert cluster.done == done


def test_the_nodes_that_were_up_are_started_again_when_the_lab_is_closed(monkeypatch, tmp_path):
    monkeypatch.setattr(atexit, "register", lambda _: None)
    cluster = FoundCluster(tmp_path, exists=True, up=("a", "b"))
    restoring.restore_at_exit(cluster, lambda: None)
    restoring.start_found_nodes(cluster)
    assert cluster.done == ["start a b"]


def test_the_single_broker_is_never_stopped_or_deleted(monkeypatch, tmp_path):
    """It serves all lessons, also those that run in other notebooks."""
    monkeypatch.setattr(atexit, "register", lambda callback: pytest.fail(f"{callback} would run at the end"))
    single = FoundCluster(tmp_path, exists=False, up=())
    single.nodes = ("lab",)
    restoring.restore_at_exit(single, lambda: None)
