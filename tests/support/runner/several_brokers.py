"""``labkit test --brokers node,3.10,4.3+quorum``: pytest on one broker after the other, and a table of the results."""

import contextlib
import os
import re
import secrets
from unittest import mock
from xml.etree import ElementTree

from labkit import brokers
from labkit.base.paths import state_path
from labkit.base.progress import say
from labkit.commands.shared import arguments
from labkit.errors import LabError, SetupError
from labkit.results.table_text import text_table
from labkit.setup.consent import user_agrees
from labkit.setup.docker_cli import engine_answers, has_image

LESSONS = ["tests/notebooks/test_running.py"]
NIGHT_BROKERS = ["3.10"]  # private nodes from earlier releases still run it
NIGHT_IMAGES = ["4.0", "4.3", "4.3+quorum", "4.3+strict", "4.3+user"]  # only with Docker
IMAGE = "rabbitmq:{}-management"
LEARNER = "learner"  # the user of "+user", and its virtual host
OTHERS = ("LABKIT_AMQP_URL", "LABKIT_MANAGEMENT_URL", "LABKIT_AMQP_PORT", "LABKIT_MANAGEMENT_PORT")
SERIES = re.compile(r"\d+\.\d+")


def uses_docker():
    """Return True if a version of RabbitMQ runs in Docker, and False if it runs as a private node."""
    forced = os.environ.get("LABKIT_BROKER", "").strip().lower()
    return forced == "compose" or (forced != "node" and engine_answers())


def run_at_night(pytest, yes=False):
    """Run the lessons on the nightly brokers, and return the exit status. In CI, all of them must be available."""
    if uses_docker():
        return run(NIGHT_BROKERS + NIGHT_IMAGES, LESSONS, pytest, yes)
    status = run(NIGHT_BROKERS, LESSONS, pytest)
    say(f"Without Docker, the lessons were not run on {', '.join(NIGHT_IMAGES)}.")
    return status or (1 if os.environ.get("CI") else 0)


def run(names, wanted, pytest, yes=False):
    """Run the tests on each broker and print the table. Return 0 if all were available and no test failed, else 1."""
    if not yes and uses_docker():
        _ask_for_images(names)
    rows, good = [], True
    for name in names:
        report = _home(name) / "report.xml"
        report.unlink(missing_ok=True)
        try:
            with running(name) as version:
                say(f"\n=== The tests on RabbitMQ {version} ({name}) ===")
                # Parallel processes would start brokers of their own, without this one's configuration.
                selected = [*(wanted or LESSONS), "--numprocesses=0"] if "+" in name else wanted
                status = pytest(["--integration", f"--junitxml={report}", *selected])
            suite = next(ElementTree.parse(report).getroot().iter("testsuite"))
            tests, skipped, *failed = (
                int(suite.get(key)) for key in ("tests", "skipped", "failures", "errors")
            )
            passed, minutes = tests - skipped - sum(failed), float(suite.get("time")) / 60
            rows.append([name, version, passed, sum(failed), skipped, f"{minutes:.1f}", ""])
            good = good and status == 0 and passed > 0
        except (LabError, OSError, ElementTree.ParseError) as error:
            rows.append(
                [name, "", f"not run: {error.what if isinstance(error, LabError) else 'interrupted'}"]
            )
            good = False
    head = ["Broker", "RabbitMQ", "Passed", "Failed", "Skipped", "Minutes", ""]
    say(f"\n{text_table(rows, head, rule=False)}")
    return 0 if good else 1


def _ask_for_images(names):
    """Raise SetupError unless Docker has these brokers' images, or the user allows it to download them."""
    versions = sorted({name.partition("+")[0] for name in names} - {"node"})
    missing = ", ".join(image for image in map(IMAGE.format, versions) if not has_image(image))
    if missing and not user_agrees(f"Download {missing}? Docker keeps its images outside the lab's folder."):
        raise SetupError(
            f"Docker doesn't have {missing}.", do="Add --yes, or set LABKIT_BROKER=node to use private nodes."
        )


@contextlib.contextmanager
def running(name):
    """Start the broker of this name, and set the environment in which everything finds it and no other."""
    home = _home(name)
    home.mkdir(parents=True, exist_ok=True)
    base, *kinds = name.split("+")
    ours = {"LABKIT_BROKER": "node", "LABKIT_HOME": str(home), "CI": "1"}  # a missing broker is a failure now
    if base == "node":
        _download({})
    elif uses_docker():
        ours |= {
            "LABKIT_BROKER": "compose",
            "RABBITMQ_IMAGE": IMAGE.format(base),
            "COMPOSE_PROJECT_NAME": f"labkit-matrix-{os.getpid()}-{re.sub(r'[^0-9a-z]', '-', name)}",
        }
    elif SERIES.fullmatch(base):
        series = {"LABKIT_RABBITMQ_VERSION": base, "LABKIT_RABBITMQ_HOME": ""}
        _download(series | {"LABKIT_HOME": str(home.parent)})
        ours |= series
    else:
        raise SetupError(
            f"Only Docker can run {base}; a private node needs a release series, such as 4.2.",
            do="Start Docker, or name a series.",
        )
    if "strict" in kinds:
        ours["LABKIT_PERMIT_TRANSIENT"] = "false"
    with mock.patch.dict(os.environ, ours), contextlib.ExitStack() as undo:
        for variable in OTHERS:
            os.environ.pop(variable, None)
        broker = brokers.find(on_progress=say)
        undo.callback(broker.delete, on_progress=say)
        broker.start(on_progress=say)
        os.environ.update(_adapt(broker, kinds))
        yield broker.status().rabbitmq_version


def _home(name):
    """Return the ``LABKIT_HOME`` of this broker.

    Versions share a parent folder for their downloads. Anywhere else, a newer series would become the default for
    "node" and for the lab itself.
    """
    matrix = state_path() / "matrix"
    return matrix / name if name.startswith("node") else matrix / "versions" / name


def _download(variables):
    """Download the RabbitMQ that a new private node needs with these environment variables, if it is missing."""
    with mock.patch.dict(os.environ, variables, LABKIT_BROKER="node"):
        arguments.install_rabbitmq(for_new_nodes=True)


def _adapt(broker, kinds):
    """Change the broker, which is thrown away in the end; return the environment that leads to it then."""
    vhost = LEARNER if "user" in kinds else broker.vhost
    queue_type = ["--default-queue-type", "quorum"] if "quorum" in kinds else []
    if "user" not in kinds:
        if queue_type:
            broker.ctl("update_vhost_metadata", vhost, *queue_type)
        return {}
    password = secrets.token_hex(8)
    broker.ctl("add_vhost", vhost, *queue_type)
    broker.ctl("add_user", LEARNER, password)
    broker.ctl("set_user_tags", LEARNER, "management")
    broker.ctl("set_permissions", "-p", vhost, LEARNER, ".*", ".*", ".*")
    return {
        "LABKIT_BROKER": "remote",
        "LABKIT_AMQP_URL": f"amqp://{LEARNER}:{password}@{broker.address()}/{vhost}",
        "LABKIT_MANAGEMENT_URL": broker.management_url or "",
        "LABKIT_PROMETHEUS_URL": broker.prometheus_url or "",
    }
