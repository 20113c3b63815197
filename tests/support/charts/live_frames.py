"""Keep what the live view draws, and read its scenes."""


class Replay:
    """A screen that keeps every scene."""

    def __init__(self):
        self.scenes = []
        self.last = None

    def draw(self, scene, text):
        self.scenes.append(scene)

    def end(self, scene, text):
        self.last = scene


def workers(scene):
    """Return each worker's row by its name."""
    return {worker["name"]: worker for worker in scene["workers"]}


def statuses(scene):
    """Return the workers' statuses, such as "working" or "crashed"."""
    return [worker["status"] for worker in scene["workers"]]


def labels(tokens):
    return [token.label for token in tokens]


def slots(worker):
    """Return the slots of a worker's pool; none if it has no pool."""
    return worker["pool"]["slots"] if worker["pool"] else []


def bins(scene):
    """Return the labels of the tasks in each bin by its title."""
    return {group["title"]: labels(group["tokens"]) for group in scene["bins"]}


def looks(scene):
    """Return the look of each task by its label; of a task that is drawn twice, that of the message itself."""
    tokens = [token for worker in scene["workers"] for token in worker["tray"]]
    for worker in scene["workers"]:
        tokens += [*worker["buffer"], *filter(None, [worker["current"]])]
        tokens += [slot["current"] for slot in slots(worker) if slot["current"]]
    for place in (*scene["queues"], *scene["bins"]):
        tokens += place["tokens"]
    return {token.label: token.look for token in tokens}
