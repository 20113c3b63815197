"""Run Docker's command line, and raise errors that say what is wrong with the engine. Standard library only."""

import os
import shutil
import subprocess
import tempfile

from labkit.base.log import ignoring
from labkit.errors import EngineError

ENGINE_TIMEOUT = 15.0  # seconds for an answer of the engine
# Without the plugin, Docker takes Compose's options for its own.
NO_COMPOSE = ("is not a docker command", "unknown command", "unknown flag", "unknown shorthand flag")
NOT_RUNNING = (
    "cannot connect to the docker daemon",
    "failed to connect to the docker api",
    "daemon running",
    "dial unix",
    "error during connect",
)


def docker(
    *arguments: str,
    timeout: float = ENGINE_TIMEOUT,
    environment: dict[str, str] | None = None,
    stdin: str = "",
    survive_signals: bool = False,
) -> str:
    """Run ``docker`` and return its output. Raises EngineError with Docker's own message as its cause.

    ``timeout`` is in seconds; ``environment`` is added to this process's. With ``survive_signals`` it runs to its end
    even if this process and its children are killed.
    """
    program = shutil.which("docker")
    if program is None:
        raise EngineError(
            "Docker is not installed.", do="Install Docker, or use a local installation of RabbitMQ."
        )
    try:
        # Into files: if this process dies, writing to a pipe would end Docker's, too.
        with tempfile.TemporaryFile() as output, tempfile.TemporaryFile() as errors:
            done = subprocess.run(
                [program, *arguments],
                env=os.environ | (environment or {}),
                input=stdin.encode(),
                stdout=output,
                stderr=errors,
                timeout=timeout,
                start_new_session=survive_signals,
            )
            output.seek(0)
            errors.seek(0)
            result = output.read().decode("utf-8", "replace")
            message = errors.read().decode("utf-8", "replace") or result
        if done.returncode == 0:
            return result
        cause: Exception = RuntimeError(message.strip())
    except (OSError, subprocess.TimeoutExpired) as error:
        message, cause = str(error), error
    raise _explain(arguments[0], message, cause, timeout) from cause


def engine_version() -> str:
    """Return the version of the Docker engine. Raises EngineError if none runs that this user may use."""
    return docker("version", "--format", "{{.Server.Version}}").strip()


def engine_answers() -> bool:
    """Return True if a Docker engine runs that this user may use."""
    with ignoring(EngineError):
        return bool(engine_version())
    return False


def has_image(image: str) -> bool:
    """Return True if Docker already has this image."""
    with ignoring(EngineError):
        docker("image", "inspect", "--format", "{{.Id}}", image)
        return True
    return False


def _explain(command: str, message: str, cause: Exception, timeout: float) -> EngineError:
    """Return the error for what Docker printed."""
    lowered = message.lower()
    if "permission denied" in lowered and ("socket" in lowered or "docker.sock" in lowered):
        return EngineError(
            "You don't have permission to use the Docker engine.",
            do="Add yourself to the docker group (`sudo usermod -aG docker $USER`) and log in again.",
        )
    if any(words in lowered for words in NOT_RUNNING):
        return EngineError(
            "Docker is installed, but its engine isn't running.",
            do="Start Docker Desktop or the Docker service (`sudo systemctl start docker`).",
        )
    if isinstance(cause, subprocess.TimeoutExpired):
        return EngineError(
            f"`docker {command}` didn't finish within {timeout:.0f} s.",
            do="Restart Docker, and try again.",
        )
    if command == "compose" and any(words in lowered for words in NO_COMPOSE):
        return EngineError(
            "Docker is installed, but its Compose plugin is not.",
            do="Install the package docker-compose-plugin (or docker-compose-v2).",
        )
    return EngineError(
        f"`docker {command}` failed: {last_line(message)}",
        do="Run that command yourself for more details, or restart Docker.",
    )


def last_line(text: str) -> str:
    """Return the last line of ``text`` that is not empty."""
    lines = [line.strip() for line in text.splitlines() if line.strip()]
    return lines[-1] if lines else "no reason given"
