"""Worker processes and learners' own programs in the lab: they really consume, and really die."""

import sys
import textwrap
import time

import psutil
import pytest
from support.base.processes import dead, started
from support.base.servers import server
from support.commands.terminal import BROKER
from support.commands.terminal import Program as Terminal
from support.waiting import FOREVER, until

from labkit import tasks
from labkit.base import progress
from labkit.errors import ProgramError, QueueMissingError, UsageError, WaitTimeoutError
from labkit.lab import Lab
from labkit.programs import program_launcher, startup_watch
from labkit.programs.output_reader import OutputReader
from labkit.setup import bootstrap

TIMEOUT = 60
# RabbitMQ's tutorial two, written anew from its description; the tests change where it connects to.
TUTORIAL = """
import os, sys, time, pika
connection = pika.BlockingConnection(CONNECT)
channel = connection.channel()
channel.queue_declare(queue=sys.argv[1], durable=True, arguments={'x-queue-type': 'classic'})
print(' [*] Waiting for messages. To exit press CTRL+C')
def callback(ch, method, properties, body):
    print(f' [x] Received {body.decode()}')
    time.sleep(float(sys.argv[2]) if len(sys.argv) > 2 else 0)
    print(' [x] Done')
    ch.basic_ack(delivery_tag=method.delivery_tag)
channel.basic_qos(prefetch_count=1)
channel.basic_consume(queue=sys.argv[1], on_message_callback=callback)
channel.start_consuming()
"""
WAITS = [sys.executable, "-c", "import time; time.sleep(600)"]
BY_URL = TUTORIAL.replace("CONNECT", "pika.URLParameters(os.environ['AMQP_URL'])")
BY_HOST = TUTORIAL.replace(
    "CONNECT", "pika.ConnectionParameters(os.environ['AMQP_HOST'], int(os.environ['AMQP_PORT']))"
)
FIXED = TUTORIAL.replace("CONNECT", "pika.ConnectionParameters(host='127.0.0.1', port=PORT)")


def child_processes():
    """Return the processes that this Python has started, without the broker and a test's browser."""
    return [each for each, name in started().items() if not name.startswith((*BROKER, "chrom", "node"))]


@pytest.fixture(autouse=True)
def new_processes(lab):
    """A function that returns the processes that this test has started. None of them may outlive the experiment."""
    earlier = child_processes()  # such as joblib's, which stay until Python exits

    def new_processes():
        return [process for process in child_processes() if process not in earlier]

    yield new_processes
    lab.begin()
    assert not new_processes(), "a program is left, or a zombie"


@pytest.fixture
def lab_to_close(broker):
    with Lab(
        "programs-closed", broker=broker, seconds_per_dot=0.03, progress=False, on_progress=lambda _: None
    ) as lab:
        yield lab


@pytest.fixture
def waits_for_exit(monkeypatch):
    """Make ``lab.program`` wait until a short program has exited, however long it takes to start."""
    monkeypatch.setattr(startup_watch, "EARLY_EXIT_TIME", TIMEOUT)


@pytest.fixture
def returns_immediately(monkeypatch):
    """Keep ``lab.program`` from waiting to see whether an endless program exits early."""
    monkeypatch.setattr(startup_watch, "EARLY_EXIT_TIME", 0.01)


@pytest.fixture
def own_port():
    """The port of a server that closes every connection without an answer."""
    with server(b"") as port:
        yield port


@pytest.fixture
def script(tmp_path):
    def script(code, name="worker.py"):
        file = tmp_path / name
        file.write_text(code)
        return file

    return script


# --- worker processes ------------------------------------------------------------------------


def test_tasks_done_by_worker_processes_are_counted_as_done_elsewhere(lab):
    """They share the queue with one of the lab's own workers."""
    queue = lab.queue("q")
    lab.workers(1, queue, names=["Ada"], prefetch=1)
    two = lab.processes(2, queue, prefetch=1)
    assert lab.depth(queue)[1] == 3, "the broker shows them when they are returned"
    assert [one.name for one in two] == list(lab.programs) == ["process-1", "process-2"]
    lab.wait(
        lambda: (
            {channel.worker for channel in lab.management.channels() if queue in channel.queues}
            == {"Ada", "process-1", "process-2"}
        ),
        "their names on the management page",
    )
    run = lab.run(tasks.equal(12), queue, timeout=TIMEOUT)
    assert run.counts.done > 0 and run.counts.done_elsewhere > 0
    assert run.counts.done + run.counts.done_elsewhere == run.counts.published == 12
    counted = {name: load.acknowledged for name, load in run.loads.final.items()}
    assert counted.keys() == {"Ada", "process-1", "process-2"}, "the broker's metrics"
    assert sum(counted.values()) == 12, "who had how many depends on what else the machine does"
    assert {one.state for one in two} <= {"ended", "killed"}, "killed is who took longer than a second to end"
    assert lab.programs == {}


def test_the_tasks_of_a_killed_process_are_done_by_the_other_one(lab):
    queue = lab.queue("q")
    (one,) = lab.processes(1, queue, prefetch=1, seconds_per_dot=FOREVER, names=["one"])
    (other,) = lab.processes(1, queue, prefetch=1, names=["other"])
    lab.publish(queue, tasks.equal(10))
    lab.wait(lambda: "Received" in one.output, "the one to be in a task")
    one.kill()
    assert "Done" not in one.output, "it was killed in the middle of a task"
    run = lab.finish(timeout=TIMEOUT)
    assert run.loads.final["other"].acknowledged == 10
    counted = lab.management.queue(queue)
    assert one.state == "killed"
    assert run.counts.done_elsewhere == 10
    assert (counted.acknowledged, counted.redelivered) == (10, 1)
    assert other.output.count("Done") == 10
    assert other.output.count("(redelivered)") == 1


def test_a_frozen_process_holds_its_task_until_it_is_thawed(lab):
    queue = lab.queue("q")
    (one,) = lab.processes(1, queue, prefetch=1)
    one.freeze()
    lab.publish(queue, tasks.equal(2))
    lab.wait(lambda: lab.depth(queue) == (1, 1), "the first task to be delivered")
    assert lab.programs["process-1"].state == "frozen"
    with pytest.raises(WaitTimeoutError, match="2 tasks still queued") as error:
        lab.finish(timeout=3)
    assert "process-1 is frozen" in error.value.do
    one.thaw()
    assert lab.finish(timeout=TIMEOUT).counts.done_elsewhere == 2


@pytest.mark.timeout(180)
@pytest.mark.realtime
def test_the_task_of_a_frozen_process_is_redelivered_when_its_heartbeats_are_missed(lab):
    queue = lab.queue("q")
    short = lab.parameters("short", heartbeat=2)
    one, other = lab.processes(2, queue, prefetch=1, parameters=short, seconds_per_dot=0.2)
    one.freeze()
    lab.publish(queue, tasks.equal(4))
    assert lab.depth(queue)[1] == 2, "the broker does not know it yet"
    assert lab.finish(timeout=TIMEOUT).counts.done_elsewhere == 4
    assert "Received" not in one.output and other.output.count("Done") == 4
    assert other.output.count("(redelivered)") == 1
    assert one.state == "killed" and not psutil.pid_exists(one.pid), (
        "it ends with the experiment, frozen or not"
    )


@pytest.mark.realtime
def test_a_process_finishes_its_task_before_it_stops(lab):
    queue = lab.queue("q")
    (one,) = lab.processes(1, queue, prefetch=1, seconds_per_dot=0.5)
    lab.publish(queue, tasks.equal(2), wait=False)  # on a busy disk, the confirms take longer than the tasks
    lab.wait(lambda: "Received" in one.output, "it to be in a task")
    one.stop()
    assert one.state == "ended" and one.output.count("Done") == 1
    lab.wait(lambda: lab.depth(queue) == (1, 0), "the other task to be in the queue")


def test_tasks_of_a_process_with_automatic_acknowledgements_are_handed_over(lab):
    queue = lab.queue("q")
    lab.processes(1, queue, ack="automatic")
    lab.wait(
        lambda: [each.acknowledges for each in lab.management.consumers(queue)] == [False],
        "the broker to show it",
    )
    run = lab.run(tasks.equal(3), queue, timeout=TIMEOUT)
    assert run.counts.handed_over == 3


def test_close_deletes_the_virtual_host_with_the_dead_letter_queue_of_a_process(lab_to_close):
    lab = lab_to_close
    queue = lab.queue("q")
    lab.processes(1, queue, on_error="dead-letter")
    assert lab.depth(f"{queue}.dead-letters")[0] == 0
    lab.close()
    assert lab.broker.vhost not in lab.management.tenants("vhosts")


def test_a_process_for_a_missing_queue_is_refused(lab):
    with pytest.raises(QueueMissingError):
        lab.processes(1, lab.name("none"))
    assert lab.programs == {}


def test_a_process_uses_this_python_and_installs_nothing(lab, monkeypatch):
    """Its packages may differ from requirements.txt: if they run the lab, they also run a worker."""
    monkeypatch.setattr(bootstrap, "missing", lambda files: ["pika==0"])
    monkeypatch.setattr(bootstrap, "is_ready", lambda files: False)
    monkeypatch.setattr(bootstrap, "_update", lambda *_: pytest.fail("it would install"))
    queue = lab.queue("q")
    (one,) = lab.processes(1, queue)
    for name, value in psutil.Process(one.pid).environ().items():
        monkeypatch.setenv(name, value)
    bootstrap.ensure_environment(["worker"])


# --- any program -----------------------------------------------------------------------------


@pytest.mark.parametrize("tapped", [False, True])
def test_the_tutorials_worker_reads_the_brokers_address_from_its_environment(lab, script, tapped):
    """One reads AMQP_URL, the other one only AMQP_HOST and AMQP_PORT: it asks for the virtual host "/"."""
    if tapped:
        lab.tap()
    login = f"pika.PlainCredentials({lab.broker.username!r}, {lab.broker.password!r})"
    codes = {"by_url.py": BY_URL, "by_host.py": BY_HOST.replace("PORT']))", f"PORT']), credentials={login})")}
    queue = lab.queue("q")
    started = [
        one
        for name, code in codes.items()
        for one in lab.program(script(code, name), arguments=[queue], consumers=queue, tap=tapped)
    ]
    assert [one.name for one in started] == [f"{name}-1" for name in codes]
    assert lab.depth(queue)[1] == len(codes)
    run = lab.run(tasks.equal(6), queue, timeout=TIMEOUT)
    assert (run.counts.done if tapped else run.counts.done_elsewhere) == 6
    assert sum(load.acknowledged for load in run.loads.final.values()) == 6
    assert sum(one.output.count("Done") for one in started) == 6
    assert all("Done" in one.output for one in started)


def test_an_argument_can_contain_the_programs_name(lab, script):
    two = lab.program(
        script("import sys; print('I am', sys.argv[1])"), 2, names=["Ada", "Ben"], arguments=["{name}"]
    )
    assert [one.wait(TIMEOUT) for one in two] == [0, 0]
    assert [one.output for one in two] == ["I am Ada\n", "I am Ben\n"]


def test_a_program_may_declare_the_queue_that_it_consumes_from(lab, script, new_queue):
    queue = new_queue()
    (one,) = lab.program(script(BY_URL), arguments=[queue], consumers=queue)
    assert "Waiting for messages" in one.output
    assert lab.depth(queue) == (0, 1)


@pytest.mark.usefixtures("waits_for_exit")
def test_a_command_runs_unchanged_in_the_current_folder(lab, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (one,) = lab.program([sys.executable, "-c", "import os; print(os.getcwd())"], names=["x"])
    (two,) = lab.program([sys.executable, "-c", "print('two')"])
    assert (one.output, two.output) == (f"{tmp_path}\n", "two\n")
    assert two.name.endswith("-1") and lab.programs == {"x": one, two.name: two}


@pytest.mark.usefixtures("waits_for_exit")
def test_a_program_may_end_at_once_with_exit_status_0(lab, script):
    (one,) = lab.program(script("print('sent')", "new_task.py"))
    assert (one.state, one.exit_code, one.output) == ("ended", 0, "sent\n")


@pytest.mark.usefixtures("waits_for_exit")
def test_the_output_of_an_ended_program_is_complete(lab, script, monkeypatch):
    read = OutputReader.run
    monkeypatch.setattr(OutputReader, "run", lambda reader: (time.sleep(0.3), read(reader)))
    (one,) = lab.program(script("print('sent')", "new_task.py"))
    assert (one.state, one.output) == ("ended", "sent\n")


@pytest.mark.usefixtures("waits_for_exit")
def test_a_program_that_fails_at_once_raises_an_error_with_its_output(lab, script, new_processes):
    file = script("import time, sys; n = sys.argv[1]\nif n: sys.exit('oh no')")
    with pytest.raises(ProgramError, match=r"worker\.py exited immediately, with exit status 1") as error:
        lab.program(file, 2, arguments=["1"])
    assert "oh no" in error.value.do
    assert (error.value.exit_code, error.value.output) == (1, "oh no\n")
    assert lab.programs == {}
    assert new_processes() == []


def test_a_program_that_ends_before_it_consumes_is_an_error_even_with_exit_status_0(lab, script):
    with pytest.raises(ProgramError, match="exit status 0"):
        lab.program(script("print('hello')"), consumers=lab.queue("q"))


def test_a_start_that_takes_a_while_shows_what_it_waits_for(lab, monkeypatch, capfd):
    monkeypatch.setattr(lab, "progress", True)
    monkeypatch.setattr(progress, "PLAIN_INTERVAL", 0.1)
    lab.program(WAITS)
    assert "Starting the program" in capfd.readouterr().err


def test_a_program_that_never_consumes_is_ended_after_the_timeout(lab, script, monkeypatch, new_processes):
    await_consumers = startup_watch.StartupWatch.await_consumers

    def once_it_has_printed(watch, started, *rest):
        started[0].wait_for("sleeps", timeout=TIMEOUT)
        await_consumers(watch, started, *rest)

    monkeypatch.setattr(startup_watch.StartupWatch, "await_consumers", once_it_has_printed)
    file = script("import time\nprint('sleeps', flush=True)\ntime.sleep(1000)")
    with pytest.raises(WaitTimeoutError, match="reports 0 consumers on .* instead of 1") as error:
        lab.program(file, consumers=lab.queue("q"), timeout=1.5)
    assert error.value.limit == 1.5 and "sleeps" in error.value.do
    assert lab.programs == {}
    assert new_processes() == []


def test_an_error_says_why_the_default_login_is_refused(lab, script):
    if not lab.broker.password_file:
        pytest.skip("This broker isn't the lab's own, or has no secret password.")
    queue = lab.queue("q")
    with pytest.raises(ProgramError) as error:
        lab.program(script(BY_HOST), arguments=[queue], consumers=queue, timeout=TIMEOUT)
    assert error.value.do.count("LABKIT_PRIVATE=0") == 1 and "lab.tap" not in error.value.do


def test_an_error_says_what_to_change_in_the_tutorials_worker(lab, script, own_port):
    queue = lab.queue("q")
    file = script(FIXED.replace("PORT", str(own_port)))
    with pytest.raises(ProgramError) as error:
        lab.program(file, arguments=[queue], consumers=queue, timeout=TIMEOUT)
    assert "AMQP_URL, or open lab.tap(port=5672)" in error.value.do


@pytest.mark.usefixtures("waits_for_exit")
def test_a_program_gets_the_given_parameters_in_its_environment(lab, script, own_port):
    parameters = lab.parameters("elsewhere", host="127.0.0.1", port=own_port, heartbeat=3)
    names = "AMQP_URL", "RABBITMQ_URL", "CELERY_BROKER_URL", "AMQP_HOST", "AMQP_PORT", "RABBITMQ_PORT"
    (one,) = lab.program(
        script(f"import os\nfor name in {names}: print(os.environ[name])"), parameters=parameters
    )
    *urls, host, port, other = one.output.split()
    assert set(urls) == {urls[0]} and urls[0].endswith(
        f"@127.0.0.1:{own_port}/{lab.broker.vhost}?heartbeat=3"
    )
    assert host == "127.0.0.1" and port == other, "of the relay that leads there"


# --- names, numbers --------------------------------------------------------------------------


@pytest.mark.usefixtures("returns_immediately")
def test_the_programs_can_be_iterated_over_while_another_one_starts(lab):
    lab.program(WAITS)
    looking = iter(lab.programs.values())  # as the live view does, in a thread of its own
    lab.program(WAITS)
    assert [one.state for one in looking] == ["running"] and len(lab.programs) == 2


@pytest.mark.usefixtures("returns_immediately")
def test_default_names_continue_the_numbers_of_earlier_programs(lab, script):
    file = script("import time; time.sleep(1000)")
    first, second = lab.program(file)[0], lab.program(file)[0]
    assert (first.name, second.name) == ("worker.py-1", "worker.py-2")
    first.kill()
    assert lab.programs["worker.py-1"].state == "killed", "the dead one's name stays"


INVALID = [
    ({"count": 0}, "count can't be 0"),
    ({"count": program_launcher.MAX_PROGRAMS + 1}, "count can't be 51"),
    ({"count": True}, "count can't be True"),
    ({"count": 2, "names": []}, "names can't be"),
    ({"count": 2, "names": "ab"}, "names can't be 'ab'"),
    ({"names": [""]}, "A name can't be ''"),
    ({"timeout": -1}, "timeout can't be -1"),
]
INVALID_FOR_PROCESSES = [
    ({"ack": "sometimes"}, "ack can't be 'sometimes'"),
    ({"prefetch": 0}, "prefetch can't be 0"),
    ({"seconds_per_dot": -1}, "seconds_per_dot can't be -1"),
    ({"speed": 0}, "speed can't be 0"),
    ({"on_error": "panic"}, "on_error can't be 'panic'"),
]


def test_invalid_settings_are_refused_by_name_before_anything_is_started(lab):
    queue = lab.queue("q")
    lab.workers(1, queue)

    def processes(count=1, **settings):
        lab.processes(count, queue, **settings)

    def program(count=1, **settings):
        lab.program([sys.executable], count, **settings)

    cases = [(start, *case) for start in (processes, program) for case in INVALID]
    for start, settings, said in cases + [(processes, *case) for case in INVALID_FOR_PROCESSES]:
        with pytest.raises(UsageError) as error:
            start(**settings)
            pytest.fail(f"{start.__name__} accepted {settings}")
        assert said in str(error.value), settings
        assert error.value.do, settings
    assert lab.programs == {}


# --- the end ---------------------------------------------------------------------------------


@pytest.mark.parametrize("how", ["begin", "close"])
def test_programs_end_with_the_experiment_even_if_they_ignore_sigterm(lab_to_close, script, how):
    lab = lab_to_close
    waits = "print('ready', flush=True); time.sleep(1000)"
    deaf = f"import signal, time; signal.signal(signal.SIGTERM, signal.SIG_IGN); {waits}"
    polite = f"import signal, sys, time; signal.signal(signal.SIGTERM, lambda *_: sys.exit(7)); {waits}"
    one, other = lab.program(script(deaf)) + lab.program(script(polite, "polite.py"))
    until(lambda: "ready" in one.output and "ready" in other.output, "them to begin")
    getattr(lab, how)()
    assert (one.state, other.state, other.exit_code) == ("killed", "ended", 7)
    assert lab.programs == {}


KERNEL = """
from labkit.lab import Lab
lab = Lab("killed-programs", progress=False, on_progress=lambda text: None)
queue = lab.queue("q")
started = lab.processes(1, queue) + lab.program({file!r}, arguments=[queue], consumers=queue)
started[0].freeze()
print("started", *[one.pid for one in started], *[one._guard.pid for one in started], flush=True)
{then}
"""


@pytest.mark.parametrize("then", ["import time; time.sleep(1000)", ""], ids=["killed", "ended"])
def test_no_program_outlives_the_kernel(broker, script, then):
    code = textwrap.dedent(KERNEL).format(file=str(script(BY_URL)), then=then)
    with Terminal(sys.executable, "-u", "-c", code) as kernel:
        pids = [int(pid) for pid in kernel.wait_for(r"started ([\d ]+)")[1].split()]
        if then:
            assert not any(map(dead, pids))
            kernel.process.kill()
        until(lambda: all(map(dead, pids)), "their end")
        kernel.end()
    with Lab("killed-programs", broker=broker, progress=False, on_progress=lambda text: None):
        pass  # deletes its queues


CALLBACK = """import os, sys, pika, time
def work(channel, method, properties, body):
    while not os.path.exists(sys.argv[2]):
        time.sleep(0.01)
    time.sleep(0.1)
    channel.basic_ack(method.delivery_tag)
connection = pika.Connection(pika.URLParameters(os.environ["AMQP_URL"]))
connection.channel().basic_consume(sys.argv[1], work)
input()
"""


@pytest.mark.parametrize(("code", "lanes"), [(CALLBACK, {0}), (CALLBACK + "import threading", {0, 1, 2})])
def test_a_program_has_its_given_name_in_the_ledger_and_does_one_task_at_a_time_without_threads(
    lab, script, tmp_path, code, lanes
):
    queue = lab.queue("named")
    go_ahead = tmp_path / "go-ahead"
    with lab.tap():
        # A list gets no probe, which would show the work itself.
        lab.program(
            [sys.executable, script(code)], arguments=[queue, str(go_ahead)], names=["Ada"], consumers=queue
        )
        lab.publish(queue, tasks.equal(3))
        until(lambda: lab.ledger.counts().in_flight == 3, "Ada to hold all three tasks")
        go_ahead.touch()
        run = lab.finish()
    assert run.workers == ["Ada"]
    assert {span.lane for span in run.ledger.spans()} == lanes
