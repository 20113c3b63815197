"""Run ``rabbitmqctl`` commands on a private node, and ask it to shut down."""

import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from labkit.base import processes
from labkit.brokers import node_config
from labkit.brokers.ports import prefix
from labkit.errors import BrokerError
from labkit.setup.ascii_path import plain_path
from labkit.setup.find_programs import RabbitMQ

ERL_CALL_SUCCESS = "{ok, "  # the start of erl_call's output
# Erlang reacts to SIGTERM with init:stop(). RabbitMQ 3 would hang for 5 s if it were still collecting statistics.
SHUT_DOWN = "catch gen_event:delete_handler(rabbit_event, rabbit_mgmt_db_handler, []), init:stop()."


@dataclass(frozen=True)
class NodeControl:
    """The control tools of ``program``, for one ``node`` of the broker with this ``directory`` and these ``ports``."""

    program: RabbitMQ
    directory: Path
    ports: dict[str, int]
    node: str

    def ctl(self, arguments: Sequence[str], timeout: float) -> str:
        """Run ``rabbitmqctl`` and return its output. Raises BrokerError if it fails or times out."""
        # erl_call evaluates an expression in milliseconds, where rabbitmqctl takes seconds.
        if arguments[0] == "eval" and (erl_call := self.program.erlang_program("erl_call")):
            return self._evaluate(erl_call, arguments[1], timeout)
        if arguments[0] == "eval" and sys.platform == "win32":  # a batch file gets only the first line
            arguments = [argument.replace("\n", " ") for argument in arguments]
        command = [str(self.program.ctl), "-n", f"{self.node}@localhost", *arguments]
        return self._run(command, arguments[0], timeout)

    def shut_down(self, timeout: float) -> None:
        """Ask the node to shut down, without waiting for that. Raises BrokerError if it can't be reached."""
        self.ctl(["eval", SHUT_DOWN], timeout)

    def _evaluate(self, erl_call: Path, expression: str, timeout: float) -> str:
        # Given a node's name, erl_call replaces "localhost" with its canonical name. On Windows that is the computer's
        # name, which may resolve to an address other than loopback.
        address = f"localhost:{self.ports[f'{prefix(self.node)}distribution']}"
        output = self._run(
            [str(erl_call), "-r", "-address", address, "-e"], "eval", timeout, f"{expression}\n"
        )
        if not output.startswith(ERL_CALL_SUCCESS):
            raise BrokerError(f"rabbitmqctl eval failed:\n{output.strip()}")
        return output.removeprefix(ERL_CALL_SUCCESS).removesuffix("}")

    def _run(self, command: list[str], name: str, timeout: float, stdin: str = "") -> str:
        try:
            done = processes.run(
                command,
                environment=node_config.environment(self.program, self.directory, self.ports, self.node),
                directory=plain_path(self.directory),
                stdin=stdin,
                timeout=timeout,
            )
        except (OSError, subprocess.TimeoutExpired) as error:
            raise BrokerError(f"rabbitmqctl {name} didn't complete: {error}.") from error
        if done.returncode:
            raise BrokerError(f"rabbitmqctl {name} failed:\n{(done.stdout + done.stderr).strip()}")
        return done.stdout
