"""Names that only programs from earlier releases use still do what they did."""

import asyncio
import inspect
import io
import pickle
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import nbformat
import pika
import pytest
from labkit.clients.program import lesson_versions
from PIL import Image
from support.waiting import until

from labkit import exercises, lesson
from labkit.alerts import Snapshot
from labkit.charts import Chart
from labkit.charts.drawing.chart import DPI, Style, empty_chart
from labkit.exercises import answers_06, failures, lesson_04, lesson_08, lesson_11
from labkit.lab import Lab
from labkit.ledger import Ledger
from labkit.lesson import handout
from labkit.tap import amqp_events, trial

RED, GREEN, BLUE = (255, 0, 0), (0, 255, 0), (0, 0, 255)


def color_at(chart, x, y):
    """Return the color of the saved picture at these inches from its bottom left corner."""
    chart.savefig(file := io.BytesIO(), format="png")
    picture = Image.open(file).convert("RGB")
    return picture.getpixel((x * DPI, picture.height - y * DPI))


def position(text):
    """Return where a text is anchored, in inches."""
    return pytest.approx(tuple(text.get_transform().transform(text.get_position()) / DPI), abs=0.001)


def test_a_chart_laid_out_by_hand_has_everything_where_db893c2_drew_it():
    chart = Chart("Ada did more", "Ada did 9 tasks.", body=3.0)
    chart.panel(1.0, 1.0, 8.0, 1.5).set_facecolor("#ff0000")
    chart.box(8.0, 0.3, 1.0, 0.5, facecolor="#00ff00")
    chart.key(styles=[Style("done", "#0000ff"), Style("lost", "#ff0000", key_box=0.2)], left=1.0, bottom=0.2)
    chart.lines_at(5.0, 0.9, ["first", "second"])
    chart.text_at(0.3, 0.1, "$5 and $6")
    assert chart.body == pytest.approx((0.22, 0.22, 9.56, 3.0))
    assert chart.get_figheight() == pytest.approx(3.927, abs=0.001)
    assert [color_at(chart, *point) for point in ((1.3, 1.3), (9.1, 2.6), (8.5, 0.5), (1.4, 0.5))] == [
        RED,
        RED,
        GREEN,
        BLUE,
    ]
    texts = {text.get_text(): position(text) for text in chart.texts}
    assert texts["Ada did more"] == (0.22, 3.707)
    assert texts["done"] == (1.72, 0.52)
    assert texts["second"] == (5.0, 0.625)
    assert texts["$5 and $6"] == (0.3, 0.1)
    assert "Ada did 9 tasks." in chart._repr_mimebundle_()["text/html"]


def test_a_chart_laid_out_by_hand_keeps_its_size_with_a_new_title():
    chart = Chart("A title " * 12, "A sentence.", body=1.0)
    chart.box(*chart.body, facecolor="#00ff00")
    size = tuple(chart.get_size_inches())
    assert tuple(chart.titled("Who did more?").get_size_inches()) == size
    assert color_at(chart, 5.0, 1.2) == GREEN


def test_a_program_can_draw_on_one_of_the_labs_charts():
    chart = pickle.loads(pickle.dumps(empty_chart("Nothing ran", "No task was published.")))
    chart.box(*chart.body, facecolor="#00ff00", zorder=10)
    assert color_at(chart, 5.0, 0.6) == GREEN


def test_the_text_of_a_chart_is_both_its_sentence_and_matplotlibs_method():
    chart = Chart("A title", text="A sentence.", body=1.0)
    assert chart.text == "A sentence."
    assert chart.text(0.5, 0.5, "a note") in chart.texts


def test_run_notebook_returns_the_outputs_even_inside_an_event_loop(tmp_path):
    cells = [nbformat.v4.new_code_cell(source) for source in ("6 * 7", "1 / 0")]
    nbformat.write(nbformat.v4.new_notebook(cells=cells), path := tmp_path / "sums.ipynb")

    async def as_in_a_notebook():
        return handout.run_notebook(path)

    # In another thread, because a browser's driver may have a loop running in this one.
    with ThreadPoolExecutor() as pool:
        executed = pool.submit(asyncio.run, as_in_a_notebook()).result()
    assert handout.plain_text(executed.notebook.cells[0].outputs[0]) == "42"
    assert executed.problem == "ZeroDivisionError: division by zero"
    assert 'href="sums.html"' in handout.index(attempts=[executed])


def test_publish_returns_when_the_messages_are_in_the_queue(channel, queue):
    messages = [(b"task", pika.BasicProperties(message_id=str(number))) for number in range(3)]
    with pytest.raises(pika.exceptions.UnroutableError):
        trial.publish(channel, queue, messages)
    channel.queue_declare(queue, durable=True, arguments={"x-queue-type": "classic"})
    trial.publish(channel, queue, messages)
    assert [channel.basic_get(queue, auto_ack=True)[1].message_id for _ in messages] == ["0", "1", "2"]


def test_a_wire_log_is_connected_until_the_last_connection_closes(broker):
    wire = trial.WireLog()
    with trial.start_tap(broker.parameters("tap"), wire.record) as tap:
        assert not wire.connected
        with pika.BlockingConnection(tap.parameters):
            pika.BlockingConnection(tap.parameters).close()
            until(lambda: wire.all(amqp_events.Disconnected), "the second connection to close")
            assert wire.connected
        until(lambda: not wire.connected, "the first connection to close")


def test_version_accepts_the_argument_name_of_every_release():
    assert lesson_versions == {}
    assert lesson.version(program="worker.py") == lesson.version(command="worker.py") == "worker.py"
    assert lesson.version(program="other.py") == "other.py"


def test_helpers_for_lessons_work_under_their_earlier_names():
    assert "a &lt; b" in lesson.card(look="right", title="", inside=lesson.lines("a < b"))
    assert "<details>" in lesson.folded(look="hint", title="Hint", inside="")
    assert "not on 2.0" in lesson.tried("2.0.1")
    assert exercises.attempt(max, 1, 2) == 2
    assert all(module.on_call_question is module.pager for module in (lesson_04, lesson_08, lesson_11))


def test_figures_has_a_row_for_each_failure():
    before = dict.fromkeys(failures.METRICS, 0) | {"down": False}
    after = before | {"ready": 5, "redelivered": 2}
    watched = SimpleNamespace(
        failure=failures.FAILURES[0], before=SimpleNamespace(**before), after=SimpleNamespace(**after)
    )
    row = lesson_08.Figures([watched]).rows["nobody consumes"]
    assert (row["ready"], row["redelivered"], row["dead_lettered"]) == ("5", "+2", "0")


def test_a_dataclass_accepts_the_earlier_name_of_a_field():
    assert lesson_08.Failure("a failure", "Alert", None, 0, strike=print).cause is print


@pytest.mark.parametrize("cls", [Chart, Lab, Ledger, Snapshot])
def test_a_class_with_earlier_names_can_be_inspected(cls):
    assert inspect.getmembers(cls)


def test_lesson_06_compares_versions_as_numbers(monkeypatch):
    claims = {}
    monkeypatch.setattr(lesson, "claims", lambda _, stated: claims.update(stated))
    nacks = {"3.13": 2, "4.2": 2, "4.3": None, "4.10": None}
    counts = {(way, version): 2 for way in ("basic_reject", "crash") for version in nacks}
    counts |= {("basic_nack", version): count for version, count in nacks.items()}
    answers_06.check_counted_deliveries(None, counts)
    assert [counted == expected for counted, expected in claims.values()] == [True] * 12
