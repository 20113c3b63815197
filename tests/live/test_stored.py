"""A stored notebook keeps its pictures as players: no widget without a kernel, and no unfinished progress bar."""

import nbclient
import nbformat
from nbconvert import HTMLExporter

from labkit.live.display import UNFINISHED, VIEW

CELLS = [
    """
from labkit import live, tasks
from labkit.lab import Lab
lab = Lab("stored", seconds_per_dot=0.02)
queue = lab.queue("work")
lab.workers(2, queue, prefetch=1)
lab.run(tasks.equal(20, cost=10), queue, name="under a bar")
""",
    """
queue = lab.queue("work")
lab.workers(2, queue, prefetch=1)
with live.watch(lab, title="Two workers"):
    lab.run(tasks.equal(10), queue)
""",
    """
queue = lab.queue("work")
lab.workers(2, queue, prefetch=1)
view = live.watch(lab, title="The cell did not wait")
producer = lab.publish(queue, tasks.equal(7), wait=False)
""",
    """
run = lab.finish()
view._thread.join(30)
playback = live.playback(run, speed=10)
assert playback.wait(30)
playback.stop()
""",
    """
queue = lab.queue("work")
lab.workers(1, queue)
view = live.watch(lab, title="Not over yet")
producer = lab.publish(queue, tasks.equal(2, cost=1000), wait=False)
lab.wait(lambda: lab.active[0].state == "working", "it works")
""",
]
UPDATES = []


class Client(nbclient.NotebookClient):
    """A client that records the outputs that replaced other outputs."""

    def process_message(self, message, cell, index):
        if message["msg_type"] == "update_display_data":
            UPDATES.append(message["content"]["data"])
        return super().process_message(message, cell, index)


def exported(notebook):
    return HTMLExporter().from_notebook_node(notebook)[0]


def test_an_exported_lesson_shows_the_last_pictures_and_no_widgets_or_bars(broker):
    notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(source) for source in CELLS])
    client = Client(notebook, timeout=120, kernel_name="python3", store_widget_state=False)
    client.execute()
    assert any(
        "<progress" in data.get("text/html", "") and "under a bar" in data["text/plain"] for data in UPDATES
    )
    outputs = [[output.data for output in cell.outputs if "data" in output] for cell in notebook.cells]
    assert outputs[0][0] == {"text/html": "", "text/plain": ""}, "the bar was there, and is gone"
    for cell, done in zip(outputs[1:4], (10, 7, 7), strict=True):
        (shown,) = cell
        assert VIEW not in shown, "the widget has made way for the last frame"
        assert 'class="lk-film"' in shown["text/html"]
        assert f"All {done} tasks were done" in shown["text/plain"]
    (running,) = outputs[4]
    assert VIEW in running
    for kind in ("text/html", "text/plain"):
        assert UNFINISHED in running[kind] and "ready" not in running[kind], "no counts that are out of date"

    page = exported(notebook)
    for left in ("VBox(", "HBox(", "Output()", "LiveView(", "it/s]", "<progress"):
        assert left not in page, left
    assert "All 10 tasks were done" in page, "the result, for readers without scripts"
    assert "Two workers" in page and "Not over yet" in page
