"""The producers of lessons 07 and 09 use unique message IDs, and stop with RabbitMQ's reason if retrying can't help."""

import re

import nbformat
import pytest
from support.notebooks import kernels
from support.notebooks.lesson_checks import skip_unless_possible
from support.notebooks.lesson_programs import run_program, write_program
from support.notebooks.lessons import NOTEBOOKS, number_of

from labkit.exercises import lesson_07
from labkit.exercises.lesson_07.flaky_network import Fault, FlakyNetwork

PRODUCERS = {"producer.py": "07", "relay.py": "07", "steady.py": "09"}
EMAIL = 'f"email {number} to ada ....."'
ROOM_FOR_ONE = {"x-max-length": 1, "x-overflow": "reject-publish"}
PATIENT = {"get(timeout=5)": "get(timeout=30)"}  # so that a busy machine can't cause a timeout
NO_RETRIES = {"failures < 20": "failures < 1"}


def run_producer(lab, name, folder, body=EMAIL, changes=None):
    """Run a producer in a new folder until it exits. The relay finds two orders in its outbox."""
    folder.mkdir(exist_ok=True)
    changes = dict(changes or {})
    if name != "producer.py":
        changes |= PATIENT
    if name == "relay.py":
        run_program(lab, write_program("07", "outbox.py", folder, {EMAIL: body}), "2").check_returncode()
    else:
        changes[EMAIL] = body
    return run_program(lab, write_program(PRODUCERS[name], name, folder, changes))


def message_ids(lab):
    return [properties.message_id for properties, _ in lesson_07.peek(lab, "emails")]


@pytest.mark.parametrize("name", PRODUCERS)
def test_a_nack_is_reported_and_a_second_run_uses_other_ids(name, lab, tmp_path):
    ids = []
    for folder in ("first", "second"):
        lab.queue("emails", arguments=ROOM_FOR_ONE)
        changes = NO_RETRIES if name == "steady.py" else None
        producer = run_producer(lab, name, tmp_path / folder, changes=changes)
        assert producer.returncode == 1
        assert "Basic.Nack" in producer.stdout + producer.stderr
        assert producer.stdout.count("confirmed email") == 1
        ids += message_ids(lab)
    assert len(set(ids)) == 2


@pytest.mark.parametrize("name", PRODUCERS)
def test_a_missing_queue_stops_the_producer(name, lab, tmp_path):
    lab.delete(lab.queue("emails"))
    producer = run_producer(lab, name, tmp_path)
    assert (producer.returncode, producer.stdout) == (1, "")
    assert "return" in producer.stderr.splitlines()[-1].lower()


def test_the_solution_pasted_into_the_producer_republishes_an_email_in_doubt(lab, tmp_path):
    lab.queue("emails")
    path = write_program("07", "producer.py", tmp_path)
    (notebook,) = (notebook for notebook in NOTEBOOKS if number_of(notebook) == "07")
    (instructions,) = (cell.source for cell in nbformat.read(notebook, 4).cells if cell.id == "keep")
    loop = re.search(r"```python\n(.+)```", instructions, re.DOTALL)[1]
    beginning = path.read_text("utf-8").partition("with pika.Connection")[0]
    functions = "def publish" + lesson_07.publish.solution_code.partition("def publish")[2]
    path.write_text(f"{beginning}{functions}\n{loop}", "utf-8")
    with FlakyNetwork(lab.tap()) as network:
        network.plan(Fault.LOST_CONFIRM)
        source = path.read_text("utf-8").replace("range(1, 1000)", "range(1, 3)")
        path.write_text(
            source.replace("for number", f"parameters.port = {network.port}\nfor number"), "utf-8"
        )
        producer = run_program(lab, path)
    assert (producer.returncode, producer.stdout) == (0, "confirmed email 1\nconfirmed email 2\n")
    first, copy, second = message_ids(lab)
    assert first == copy != second


@pytest.mark.night  # each program waits out its confirm timeout
@pytest.mark.parametrize("name", PRODUCERS)
def test_an_oversized_email_stops_the_producer_with_the_brokers_reason(name, lab, tmp_path):
    if lab.version < (4, 0):
        pytest.skip("The limit is 16 MiB only since RabbitMQ 4.0.")
    lab.queue("emails")
    producer = run_producer(lab, name, tmp_path, body='"x" * 17_000_000')
    assert (producer.returncode, producer.stdout) == (1, "")
    assert "message size 17000000 is larger than" in producer.stderr


@pytest.mark.night  # it waits out the confirm timeout
def test_the_steady_producer_republishes_an_email_in_doubt_with_the_same_id(lab, tmp_path):
    lab.queue("emails")
    path = write_program("09", "steady.py", tmp_path, {'os.environ["AMQP_URLS"]': 'os.environ["AMQP_URL"]'})
    with lab.tap():
        (shop,) = lab.program(path, names=["shop"])
        shop.wait_for("confirmed email 1")
        assert lab.taps[-1].swallow_confirm("shop") == 1
        lab.wait(lambda: "confirmed" in shop.output.partition("retrying")[2], "a confirm after reconnecting")
        shop.stop()
    messages = [(properties.message_id, body) for properties, body in lesson_07.peek(lab, "emails")]
    assert len(messages) > len(set(messages)), "the email in doubt was published twice"
    assert len(set(messages)) == len(dict(messages)) == len({body for _, body in messages})


@pytest.mark.night  # it starts a cluster
@pytest.mark.timeout(600)
def test_the_steady_producer_gets_time_to_reconnect_after_a_slow_kill(broker, tmp_path):
    (path,) = (path for path in NOTEBOOKS if number_of(path) == "09")
    notebook = kernels.core(path)
    skip_unless_possible(notebook, broker)
    cells = {cell.id: cell for cell in notebook.cells}
    experiment = cells["keep-run"]
    delay = 'shop.wait_for("confirmed email 150", 60)\n'
    experiment.source = experiment.source.replace("lab.kill_node(", f"{delay}lab.kill_node(")
    report = nbformat.v4.new_code_cell("print(shop.output)")
    with kernels.kernel_of(kernels.client_of(notebook, tmp_path)) as client:
        for cell in (cells["setup"], cells["keep"], experiment, report, notebook.cells[-1]):
            kernels.run(client, cell)
    before, _, after = "".join(output.text for output in report.outputs).partition("retrying")
    assert before.count("confirmed") >= 150
    assert after.count("confirmed") >= 20
