"""Run the production worker and producer as a team would: copied to a folder, with their own ``work``."""

import contextlib
import os
import runpy
import shutil
import sys
import textwrap
from pathlib import Path
from urllib.parse import quote

import pika

from labkit import brokers, management
from labkit.programs.program import Program
from support.waiting import PATIENCE, until

SOURCE = Path(__file__).parents[3] / "notebooks" / "production"
PRODUCER = runpy.run_path(str(SOURCE / "producer.py"))
Producer = PRODUCER["Producer"]
PublishError = PRODUCER["PublishError"]
RETRY_DELAYS = runpy.run_path(str(SOURCE / "worker.py"))["RETRY_DELAYS"]

APP = """\
import os, re, time
from pathlib import Path

import worker

def note(event, body):
    with open({journal!r}, "a") as journal:
        print(event, body.decode(), file=journal)

def wait_for_file(name):
    while not (Path({folder!r}) / name).exists():
        time.sleep(0.05)

def work(body, properties):
    note("started", body)
{work}
    note("done", body)

worker.work = work
{settings}
worker.main()
"""


class Deployment:
    """Workers on one queue, and a journal of the tasks that they started and finished."""

    def __init__(self, broker, queue, folder):
        self.broker = broker
        self.queue = queue
        self.failed = f"{queue}.failed"
        self.folder = folder
        self.url = broker.amqp_url
        self._journal = folder / "journal"
        self._journal.touch()
        self._programs = []
        self._delays = set(RETRY_DELAYS)
        for file in SOURCE.glob("*.py"):
            shutil.copy(file, folder)

    def run(self, script, *arguments, **variables):
        """Start a script in the folder. A variable set to None is left out of its environment."""
        variables = {
            **os.environ,
            "AMQP_URL": self.url,
            "QUEUE": self.queue,
            "PYTHONUNBUFFERED": None,
        } | variables
        environment = {name: value for name, value in variables.items() if value is not None}
        command = [sys.executable, str(self.folder / script), *arguments]
        self._programs.append(Program(script, command, environment))
        return self._programs[-1]

    def launch(self, work="pass", constants=None, **variables):
        """Start a worker that runs the statements in ``work`` for each task, and return immediately."""
        constants = constants or {}
        self._delays.update(constants.get("RETRY_DELAYS", ()))
        source = APP.format(
            journal=str(self._journal),
            folder=str(self.folder),
            work=textwrap.indent(textwrap.dedent(work), "    "),
            settings="\n".join(f"worker.{name} = {value!r}" for name, value in constants.items()),
        )
        script = f"app_{len(self._programs)}.py"
        (self.folder / script).write_text(source, encoding="utf-8")
        return self.run(script, **variables)

    def start(self, *arguments, **variables):
        """Launch a worker and wait until it has subscribed."""
        worker = self.launch(*arguments, **variables)
        worker.wait_for("Waiting for tasks", PATIENCE)
        return worker

    def publish(self, *tasks):
        """Publish tasks with the production producer, and return their IDs."""
        with contextlib.closing(Producer(self.url, self.queue)) as producer:
            return [producer.publish(task) for task in tasks]

    def tasks(self, event):
        """Return the tasks that were "started" or "done", in order and with repeats."""
        lines = self._journal.read_text().splitlines()
        return [line.removeprefix(f"{event} ") for line in lines if line.startswith(f"{event} ")]

    def wait_until(self, event, task, times=1):
        until(lambda: self.tasks(event).count(task) >= times, lambda: f"{event} {task}\n{self.outputs()}")

    def outputs(self):
        return "\n".join(program.last_lines(12) for program in self._programs)

    @contextlib.contextmanager
    def channel(self):
        with brokers.connect(self.broker.parameters("test")) as connection:
            yield connection.channel()

    def depth(self, queue):
        with self.channel() as channel:
            return channel.queue_declare(queue, passive=True).method.message_count

    def take(self, queue, count):
        """Wait for exactly this many messages in a queue, and return the properties of each by its body."""
        until(lambda: self.depth(queue) == count, lambda: f"{count} in {queue}\n{self.outputs()}")
        with self.channel() as channel:
            messages = [channel.basic_get(queue, auto_ack=True) for _ in range(count)]
        return {body.decode(errors="replace"): properties for _, properties, body in messages}

    def close_connection(self, name, reason):
        """Close the one connection with this name, as an operator would."""
        with management.of(self.broker) as api:

            def named():
                return [entry for entry in api.connections() if entry.user_provided_name == name]

            (connection,) = until(named, f"a connection named {name!r}")
            path = f"connections/{quote(connection.name, safe='')}"
            api._send("DELETE", path, headers={"X-Reason": reason})

    def stop_programs(self):
        for program in self._programs:
            program.close()

    def close(self):
        self.stop_programs()
        retry_queues = [f"{self.queue}.retry.{delay}s" for delay in self._delays]
        with self.channel() as channel:
            for queue in [*retry_queues, self.queue, self.failed]:
                channel.queue_delete(queue)


def url_with(url, **parts):
    """Return an AMQP URL with another user, password, port or vhost."""
    old = pika.URLParameters(url)
    login = old.credentials
    values = {"user": login.username, "password": login.password, "port": old.port} | parts
    vhost = parts.get("vhost", old.virtual_host).replace("/", "%2F")
    return f"amqp://{values['user']}:{values['password']}@{old.host}:{values['port']}/{vhost}"
