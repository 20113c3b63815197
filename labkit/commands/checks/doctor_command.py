"""Check this machine for problems and explain how to fix them. This works even before anything is installed.

See docs/setup/troubleshooting.md.
"""

import argparse
import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

lazy import psutil
lazy from jupyter_client.manager import start_new_kernel

from labkit import __version__
from labkit.base.log import logger
from labkit.base.paths import INSTALLED, hub_user
from labkit.base.ports import port_free, wanted_port
from labkit.base.progress import say
from labkit.base.words import plural
from labkit.commands.shared import arguments
from labkit.errors import AccessRefusedError, EngineError, LabError
from labkit.setup import bootstrap, conda_forge, docker_cli, node_version
from labkit.setup.find_programs import COUNTS_DEAD_LETTERS, RabbitMQ, find_rabbitmq
from labkit.setup.jupyter_settings import FIRST_PORT

KERNEL_ATTEMPTS = 3  # another program may take one of its ports between the choice and the start
CLUSTER_NEEDS = 1_500_000_000  # bytes of memory for three nodes, with a reserve
KERNEL_TIMEOUT = 60  # seconds until a kernel must answer
INSTALL_ADVICE = "Run `python3 -m labkit` to install what's missing."
# A learner's server uses the class's broker, and its ports are assigned by the hub.
NOT_IN_A_CLASS = ("Docker", "ports")
CLASS_ADVICE = "Show this output to your teacher."


@dataclass(frozen=True)
class Diagnosis:
    """The result of one check, and what to ``do`` about it. A ``failed`` one makes the exit status 1."""

    found: str
    do: str = ""
    failed: bool = False


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """``labkit doctor`` has no arguments."""


def run(args: argparse.Namespace) -> int:
    """Print every result; return 1 if any check failed."""
    lacks = bootstrap.missing([bootstrap.REQUIREMENTS]) and not _is_users_installation()
    labs_venv_is_ready = not bootstrap.inside_venv() and bootstrap.reason_to_rebuild() is None
    if lacks and (labs_venv_is_ready or bootstrap.can_switch_to_users_venv()):
        bootstrap.exec_in_venv(args.argv)
    failures = 0
    for name, check in CHECKS.items():
        if _in_class() and name in NOT_IN_A_CLASS:
            continue
        try:
            findings = list(check())
        except ImportError:
            findings = []
        except LabError as error:
            findings = [Diagnosis(error.what, error.do, failed=True)]
        except Exception as error:  # the other checks must run
            findings = [Diagnosis(f"the check itself failed: {type(error).__name__}: {error}", failed=True)]
        if not findings:
            say(f"[ -- ] {name + ':':<16} skipped, because something above is missing or down")
        for finding in findings:
            failures += finding.failed
            mark = "FAIL" if finding.failed else "note" if finding.do else " ok "
            say(f"[{mark}] {name + ':':<16} {finding.found}")
            if finding.do:
                say(f"{'':<7}→ {CLASS_ADVICE if _in_class() else finding.do}")
    if failures:
        say(f"\nFound {plural(failures, 'problem')} to fix.")
        return 1
    say("\nThe lab has everything it needs.")
    return 0


def _in_class() -> bool:
    """Return True on a hub that provides the broker, where a learner can't install, start or delete anything."""
    return bool(hub_user() and os.environ.get("LABKIT_AMQP_URL"))


def _is_users_installation() -> bool:
    """Return True if the user has installed the lab for this Python, with supported versions of its packages."""
    return bootstrap.installed_by_user() and not bootstrap.unsupported_packages()


def _labkit() -> Iterator[Diagnosis]:
    yield Diagnosis(__version__)


def _python() -> Iterator[Diagnosis]:
    yield Diagnosis(f"{'.'.join(map(str, sys.version_info[:3]))} ({sys.executable})")


def _environment() -> Iterator[Diagnosis]:
    if INSTALLED:
        yield Diagnosis(f"installed as a package in {sys.prefix}")
        return
    reason_to_rebuild = bootstrap.reason_to_rebuild()
    if reason_to_rebuild and bootstrap.missing([bootstrap.REQUIREMENTS]) and not _is_users_installation():
        # With supported versions the lab can already be imported, but its commands create .venv for the pinned ones.
        failed = bool(bootstrap.unsupported_packages())
        yield Diagnosis(
            reason_to_rebuild, "Run `python3 -m labkit` to create the environment.", failed=failed
        )
    elif reason_to_rebuild:
        yield Diagnosis("this Python already has the packages, so no .venv is needed")
    else:
        yield Diagnosis(str(bootstrap.VENV))


def _packages() -> Iterator[Diagnosis]:
    absent = bootstrap.unsupported_packages()
    if absent:
        # Environment markers would make the line unreadable.
        packages = dict.fromkeys(requirement.partition(";")[0].strip() for requirement in absent)
        yield Diagnosis(f"missing or the wrong version: {', '.join(packages)}", INSTALL_ADVICE, failed=True)
    elif bootstrap.missing([bootstrap.REQUIREMENTS]):
        yield Diagnosis("the installed versions differ from requirements.txt, but the lab supports them")
    else:
        yield Diagnosis("every package that the lab needs is installed")


def _docker() -> Iterator[Diagnosis]:
    """A missing engine is no failure: the lab needs none."""
    if shutil.which("docker") is None:
        yield Diagnosis("not installed; the lab doesn't need it for a private node")
        return
    try:
        yield Diagnosis(f"engine {docker_cli.engine_version()}")
    except EngineError as error:
        yield Diagnosis(error.what, f"{error.do} The lab doesn't need it for a private node.")


def _rabbitmq() -> Iterator[Diagnosis]:
    if os.environ.get("LABKIT_AMQP_URL"):
        yield Diagnosis("using the broker at LABKIT_AMQP_URL")
        return
    try:
        yield _diagnose_version(find_rabbitmq(arguments.node_directory()))
    except LabError as error:
        if not docker_cli.engine_answers():
            raise
        yield Diagnosis(f"{error.what} The lab uses Docker instead.")


def _diagnose_version(program: RabbitMQ) -> Diagnosis:
    text = f"{program.version_text} ({program.sbin})"
    if program.version < COUNTS_DEAD_LETTERS:
        advice = "Install RabbitMQ 3.10 or later to get the dead-letter counts in lesson 08. See docs/setup/brokers.md."
        return Diagnosis(text, advice)
    if program.version < max(conda_forge.DEFAULT_SERIES) and node_version.has_data(
        arguments.node_directory()
    ):
        text += (
            "; the node keeps using the version that created its data (to switch, see docs/setup/brokers.md)"
        )
    return Diagnosis(text)


def _broker() -> Iterator[Diagnosis]:
    broker = _find_broker()
    if broker is None:
        return
    if broker.can_restart and not broker.running():
        down = f"the {broker.kind} broker at {broker.address()} is down"
        yield Diagnosis(f"{down}; to start it, run `python3 -m labkit broker start`")
    else:
        # Raises the reason: a refused certificate, another program at that port, a wrong password or virtual host.
        broker.wait_ready(timeout=10 if broker.running() else 0)
        status = broker.status()
        yield Diagnosis(f"RabbitMQ {status.rabbitmq_version} is running at {status.amqp} ({status.kind})")
        if broker.was_moved:
            yield Diagnosis(
                "the lab's folder was moved, so RabbitMQ can't find its files",
                "Restart it with `python3 -m labkit broker start`.",
                failed=True,
            )


def _management() -> Iterator[Diagnosis]:
    broker = _find_broker()
    if broker is not None and broker.running():
        from labkit import management

        broker.locate_management()
        with management.of(broker) as api:
            yield Diagnosis(f"RabbitMQ {api.overview().rabbitmq_version} at {broker.management_url}")
            try:
                alarms = api.alarms()
            except AccessRefusedError:
                yield Diagnosis(
                    f"user {api.username} can't see the nodes' memory and disk alarms without the 'monitoring' tag,"
                    " so they weren't checked"
                )
                return
        do = "Free up some disk space or memory. Until you do, RabbitMQ will block publishers."
        for alarm in alarms:
            resource = "disk space" if alarm.resource == "disk" else alarm.resource
            yield Diagnosis(f"node {alarm.node} is low on {resource}", do, failed=True)


def _ports() -> Iterator[Diagnosis]:
    broker = _find_broker()
    ours = f"{broker.amqp_url} {broker.management_url}" if broker is not None and broker.running() else ""
    usual = {"LABKIT_AMQP_PORT": (5672, "AMQP"), "LABKIT_MANAGEMENT_PORT": (15672, "management")}
    for variable, (usual_port, use) in {**usual, "": (FIRST_PORT, "JupyterLab")}.items():
        chosen = wanted_port(variable)
        port = chosen or usual_port
        if f":{port}" in ours:
            yield Diagnosis(f"{port} ({use}) is used by this lab's broker")
        elif port_free(port):
            yield Diagnosis(f"{port} ({use}) is free")
        elif chosen:
            yield Diagnosis(f"{port} ({use}) is in use", f"Set {variable} to another port.", failed=True)
        else:
            yield Diagnosis(f"{port} ({use}) is in use; the lab will pick another port if it needs one")


def _kernel() -> Iterator[Diagnosis]:
    silent = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
    for attempt in range(1, KERNEL_ATTEMPTS + 1):
        try:
            manager, client = start_new_kernel(KERNEL_TIMEOUT, "python3", **silent)
            break
        except Exception as error:
            if attempt == KERNEL_ATTEMPTS:
                do = "Delete .venv and run `python3 -m labkit`."
                yield Diagnosis(f"failed to start: {error}", do, failed=True)
                return
    client.stop_channels()
    manager.shutdown_kernel(now=True)
    yield Diagnosis("the Python kernel starts and responds")


def _disk() -> Iterator[Diagnosis]:
    # In a sandbox, the lab's folder isn't on a disk.
    free = shutil.disk_usage(Path.home() if _in_class() else bootstrap.ROOT).free
    found = f"{free / 1e9:.1f} GB free"
    if free < bootstrap.ROOM_NEEDED:
        yield Diagnosis(
            found, "Free up some space. RabbitMQ blocks publishers when the disk is full.", failed=True
        )
    else:
        yield Diagnosis(found)


def _memory() -> Iterator[Diagnosis]:
    free = psutil.virtual_memory().available
    found = f"{free / 1e9:.1f} GB free; a three-node cluster needs about 1 GB"
    if free < CLUSTER_NEEDS:
        yield Diagnosis(
            found,
            "Close some programs before you start the cluster in lesson 09. The other lessons will run fine.",
        )
    else:
        yield Diagnosis(found)


def _find_broker():
    """Return the broker; None if there is a problem, which another check reports."""
    try:
        from labkit import brokers

        return brokers.find(fetch=False)
    except ImportError, LabError:
        logger.debug("Skipped a diagnosis", exc_info=True)
        return None


CHECKS: dict[str, Callable[[], Iterator[Diagnosis]]] = {
    "labkit": _labkit,
    "Python": _python,
    "environment": _environment,
    "packages": _packages,
    "Docker": _docker,
    "RabbitMQ": _rabbitmq,
    "broker": _broker,
    "management API": _management,
    "ports": _ports,
    "kernel": _kernel,
    "disk": _disk,
    "memory": _memory,
}
