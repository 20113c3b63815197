"""The broker of ``compose.yaml``: RabbitMQ in containers of this machine's Docker engine."""

import datetime
import hashlib
import json
import os
import re
import time
from collections.abc import Collection, Sequence
from pathlib import Path
from typing import Any

from labkit.base.log import ignoring, logger
from labkit.base.paths import FILES, state_directory, write_private
from labkit.base.words import duration
from labkit.brokers.broker import START_TIMEOUT, ProgressCallback
from labkit.brokers.guest_password import GuestPassword
from labkit.brokers.local_broker import LocalBroker
from labkit.brokers.ports import CLUSTER, SINGLE_NODE, VARIABLES, ports_at, prefix, unclaimed, variable
from labkit.brokers.state_file import StateFile
from labkit.errors import BrokerStartError, EngineError, ImageMissingError, PortTakenError
from labkit.setup.docker_cli import ENGINE_TIMEOUT, docker, engine_version, last_line
from labkit.setup.download_advice import download_advice

CLUSTER_NAME = "rabbit@rabbitmq-lab"  # the cluster_name of the single node, from the container's host name
DEFAULT_IMAGE = "rabbitmq:4.3-management"
DEFAULT_PROJECT = "rabbitmq-lab"  # Compose's name for what belongs together
OLDEST_COMPOSE = (2, 23, 1)  # the first that accepts configuration files inline
CONTAINER_PORTS = {"amqp": "5672/tcp", "management": "15672/tcp", "prometheus": "15692/tcp"}
VOLUME = "/var/lib/rabbitmq"
# Stores the secret from standard input in the container's volume, unless it has one, and prints the stored one.
SHARE_SECRET = f'umask 077; file={VOLUME}/lab-password; test -s "$file" || cat > "$file"; cat "$file"'
LOG_LINES = 40  # enough for the reason of a failed start
PULL_TIMEOUT = 900.0  # seconds; the image is about 100 MB
ESCAPE_SEQUENCE = re.compile(
    r"\x1b\[[0-9;]*[A-Za-z]"
)  # colours of RabbitMQ's, and what Compose adds to each line


class ComposeBroker(LocalBroker):
    """The container of ``compose.yaml``, or its ``cluster`` of three. It may have been started by hand."""

    kind = "compose"
    _start_empty = (
        "If another version of RabbitMQ wrote the broker's data, set RABBITMQ_IMAGE to that version's image, or"
        " delete the data with `docker compose down --volumes`."
    )
    _running_interval = 1.0

    def __init__(
        self, *, root: Path | None = None, cluster: bool = False, image: str = "", project: str = ""
    ) -> None:
        """``root`` is the folder that has ``.labkit`` (default: ``LABKIT_HOME``, or the checkout).

        ``image`` and ``project`` (Compose's name) take precedence over the environment. A broker with a project of its
        own ignores the ports that the environment asks for, and so can run beside the lab's broker.
        """
        self.directory = state_directory(root)
        self._given_image = image or os.environ.get("RABBITMQ_IMAGE")
        self._given_project = project
        self._names = CLUSTER if cluster else (SINGLE_NODE,)
        self._suffix = "-cluster" if cluster else ""
        usual = ports_at(0, self._names)
        self._usual_ports = {
            name: port for name, port in usual.items() if name.rpartition(".")[2] in VARIABLES
        }
        file = self.directory / f"compose{self._suffix}"
        self.login = GuestPassword(file)
        self._state = StateFile(
            file.with_suffix(".json"), lock=file.with_suffix(".lock"), ports=self._usual_ports
        )

    @property
    def image(self) -> str:
        """The image that the user asked for, or else the existing container's, which can read the volume's data."""
        if self._given_image:
            return self._given_image
        return next((container["Config"]["Image"] for container in self._containers()), DEFAULT_IMAGE)

    @property
    def project(self) -> str:
        """Compose's name for the project. It is not the usual one if another checkout has started that."""
        if given := self._given_project or os.environ.get("COMPOSE_PROJECT_NAME"):
            return given + self._suffix
        if (known := self._state.read().get("project")) and isinstance(known, str):
            return known
        usual = DEFAULT_PROJECT + self._suffix
        owners = docker(
            *("ps", "--all", "--filter", f"label=com.docker.compose.project={usual}"),
            *("--format", '{{.Label "com.docker.compose.project.working_dir"}}'),
        )
        if all(owner.strip() in ("", str(FILES)) for owner in owners.split("\n")):
            return usual
        return f"{usual}-{hashlib.sha256(str(FILES).encode()).hexdigest()[:8]}"

    def is_up(self, node: str) -> bool:
        greeting = self.greeting(node)
        names = [f"{each}@rabbitmq-{each}" for each in CLUSTER] if len(self._names) > 1 else [CLUSTER_NAME]
        if greeting is None or greeting.get("cluster_name") not in names:
            return False
        # Another checkout's broker has the same name, and may have these ports.
        return self._was_started or bool(self._running(node))

    @property
    def _was_started(self) -> bool:
        """True if this checkout has started the broker and not stopped it."""
        return self._state.restarting or self._state.read().get("started") is True

    def exists(self) -> bool:
        owner = f"label=com.docker.compose.project={self.project}"
        return bool(docker("volume", "ls", "--quiet", "--filter", owner).strip())

    def in_use(self) -> bool:
        return self._state.restarting or (self._was_started and self.running())

    def uptime(self, node: str | None = None) -> float | None:
        began = [
            datetime.datetime.fromisoformat(container["State"]["StartedAt"][:19])
            for container in self._running(*self.select_nodes(node)).values()
        ]
        if not began:
            return None
        return max(0.0, time.time() - min(began).replace(tzinfo=datetime.UTC).timestamp())

    def logs(self, lines: int = 100, *, node: str | None = None) -> str:
        services = self._services(self.select_nodes(node))
        output = self._compose("logs", "--no-color", "--no-log-prefix", "--tail", str(lines), *services)
        return ESCAPE_SEQUENCE.sub("", output).strip()

    def pause(self, *nodes: str) -> None:
        if running := self._running(*self.select_nodes(*nodes)):
            self._compose("pause", *self._services(running))

    def resume(self, *nodes: str) -> None:
        running = self._running(*self.select_nodes(*nodes))
        if paused := [node for node, container in running.items() if container["State"]["Paused"]]:
            self._compose("unpause", *self._services(paused))

    def delete(self, *, timeout: float = START_TIMEOUT, on_progress: ProgressCallback = print) -> None:
        """Delete the containers with their volumes.

        Docker finishes that even if this process is killed, as Jupyter does with a kernel that takes long to end.
        """
        with self._state.locked(timeout):
            self._compose("down", "--volumes", "--timeout", "0", timeout=timeout, survive_signals=True)
            self._state.update(started=False, restarting=None)

    def update_password(self, timeout: float = START_TIMEOUT) -> None:
        if not self._was_started:
            with self._state.locked(timeout):
                self._adopt_ports()
        super().update_password(timeout)

    def ctl(self, *arguments: str, node: str | None = None, timeout: float = 60.0) -> str:
        service = self._services(self.select_nodes(node))[0]
        return self._compose("exec", "--no-TTY", service, "rabbitmqctl", *arguments, timeout=timeout)

    # ---- the engine and the image -------------------------------------------------------------

    def require_engine(self) -> None:
        """Raise EngineError unless a Docker engine answers and its Compose is new enough."""
        engine_version()
        output = docker("compose", "version", "--short")
        if tuple(map(int, re.findall(r"\d+", output)[:3])) < OLDEST_COMPOSE:
            raise EngineError(
                f"Docker Compose {output.strip()} is too old for compose.yaml.",
                do=f"Update Docker. The lab needs Compose {'.'.join(map(str, OLDEST_COMPOSE))} or later.",
            )

    def fetch_image(self, *, timeout: float = PULL_TIMEOUT, on_progress: ProgressCallback = print) -> None:
        """Download the image unless the engine has it. Raises ImageMissingError if it cannot be downloaded."""
        with ignoring(EngineError):
            docker("image", "inspect", "--format", "{{.Id}}", self.image)
            return
        on_progress(f"Downloading the image {self.image} (about 100 MB, first time only)…")
        began = time.monotonic()
        try:
            docker("pull", "--quiet", self.image, timeout=timeout)
        except EngineError as error:
            reason = last_line(str(error.__cause__ or error.what))
            raise ImageMissingError(
                f"The image {self.image} is not on this machine and could not be downloaded ({reason}).",
                do=f"{download_advice(reason)} You can also set RABBITMQ_IMAGE to another image, or import this one"
                " with `docker load`.",
            ) from error
        on_progress(f"Downloaded the image in {duration(time.monotonic() - began)}.")

    # ---- for LocalBroker ----------------------------------------------------------------------

    def _requested_ports(self) -> dict[str, int]:
        return {} if self._given_project else super()._requested_ports()

    def _containers(self, *nodes: str) -> list[Any]:
        """Return the running and stopped containers of these nodes, as ``docker inspect`` describes them."""
        ids = self._compose("ps", "--all", "--quiet", *self._services(nodes or self._names)).split()
        return json.loads(docker("inspect", *ids)) if ids else []

    def _running(self, *nodes: str) -> dict[str, Any]:
        """Return the running containers of these nodes, by node, as ``docker inspect`` describes them."""
        services = dict(zip(self._services(self._names), self._names, strict=True))
        return {
            services[container["Config"]["Labels"]["com.docker.compose.service"]]: container
            for container in self._containers(*nodes)
            if container["State"]["Running"]
        }

    def _take_over(self, timeout: float, on_progress: ProgressCallback) -> None:
        self.require_engine()
        running = self._running()
        if len(running) < len(self._names) and any(map(_has_fixed_cookie, running.values())):
            on_progress("Restarting the whole cluster, so that all of its nodes get the same secret cookie.")
            self._stop(self._names, timeout, on_progress, restarting=True)
        self._adopt_ports()

    def _adopt_ports(self) -> None:
        """Record the ports of the running containers, which may have been started by hand."""
        published = {
            prefix(node) + name: int(bindings[0]["HostPort"])
            for node, container in self._running().items()
            for name, inside in CONTAINER_PORTS.items()
            if (bindings := container["NetworkSettings"]["Ports"][inside])
        }
        if published:
            self._state.update(project=self.project, ports=self._ports() | published, started=True)

    def _set_password(self, node: str) -> None:
        if self.login.is_secret:
            # Several state folders can use one container, and would otherwise lock each other out.
            command = ("exec", "--no-TTY", *self._services([node]), "sh", "-c", SHARE_SECRET)
            write_private(self.login.file, self._compose(*command, stdin=self.login.password).strip())
        super()._set_password(node)

    def _prepare_launch(self, on_progress: ProgressCallback) -> str:
        self.fetch_image(on_progress=on_progress)
        return f"{self.image} with Docker Compose"

    def _claim(self, ports: dict[str, int], new: dict[str, int]) -> bool:
        if not all(unclaimed(name, port) for name, port in new.items()):
            return False
        self._state.update(project=self.project, ports=ports, restarting=True)
        return True

    def _launch(self, nodes: Sequence[str], timeout: float) -> None:
        try:
            timeout = max(1.0, timeout) + ENGINE_TIMEOUT
            self._compose("up", "--detach", *self._services(nodes), timeout=timeout, image=self.image)
        except EngineError as error:
            message = str(error.__cause__ or error)
            if "already allocated" in message or "address already in use" in message:
                raise PortTakenError(
                    f"Another program is using a port that the container needs ({last_line(message)}).",
                    do="Close that program, or set LABKIT_AMQP_PORT or LABKIT_MANAGEMENT_PORT to another port.",
                ) from error
            raise BrokerStartError(
                f"The RabbitMQ container could not be started: {last_line(message)}",
                do=f"Fix the problem that Docker reported. {self._start_empty}",
            ) from error

    def _end(self, nodes: Collection[str], timeout: float, *, gracefully: bool = True) -> None:
        command = ["stop"] if gracefully else ["kill", "--signal", "SIGKILL"]
        self._compose(*command, *self._services(nodes), timeout=timeout)

    def _note_end(self, nodes: Collection[str], *, restarting: bool = False) -> None:
        if restarting or not self._running():
            self._state.update(restarting=restarting, started=restarting)

    def _output(self, node: str) -> str:
        try:
            return self.logs(LOG_LINES, node=node)
        except EngineError:
            logger.debug("Docker Compose did not answer", exc_info=True)
            return ""

    def _services(self, nodes: Collection[str]) -> list[str]:
        """Return the names of these nodes' services in ``compose.yaml``."""
        return [f"rabbitmq-{node}" if self._suffix else "rabbitmq" for node in nodes]

    def _compose(
        self,
        *arguments: str,
        timeout: float = ENGINE_TIMEOUT,
        stdin: str = "",
        survive_signals: bool = False,
        image: str = "",
    ) -> str:
        """Run ``docker compose`` for this broker and return its output; see ``docker``. Only ``up`` needs ``image``."""
        return docker(
            *("compose", "--project-directory", str(FILES), "--file", str(FILES / "compose.yaml")),
            *("--project-name", self.project),
            *(("--profile", "cluster") if self._suffix else ()),
            *arguments,
            timeout=timeout,
            environment={variable(name): str(port) for name, port in self._ports().items()}
            | {"RABBITMQ_IMAGE": image},
            stdin=stdin,
            survive_signals=survive_signals,
        )


def _has_fixed_cookie(container: dict[str, Any]) -> bool:
    """Return True for a cluster's container from release 0.10, which new containers can't join."""
    return any(setting.startswith("RABBITMQ_ERLANG_COOKIE=") for setting in container["Config"]["Env"])
