"""A short-lived script that starts a program and exits, so that the program is nobody's child. Standard library only.

When a notebook's kernel restarts, VS Code kills all of its descendants, and so does ipykernel on Windows.

``processes.spawn`` talks to this script one line at a time: it sends a request as JSON, reads the reply as JSON, and
confirms with an empty line. The program's output goes to this script's stderr.
"""

import json
import subprocess
import sys


def start(command: list[str] | str, environment: dict[str, str], directory: str) -> subprocess.Popen[bytes]:
    """Start a program that gets none of this terminal's signals (Ctrl-C, closed window)."""

    def popen(flags: int = 0) -> subprocess.Popen[bytes]:
        return subprocess.Popen(
            command,
            env=environment,
            cwd=directory,
            stdin=subprocess.DEVNULL,
            stdout=sys.stderr,
            stderr=subprocess.STDOUT,
            creationflags=flags,
            start_new_session=True,
        )

    if sys.platform != "win32":
        return popen()
    # The program gets a hidden console. With none at all (DETACHED_PROCESS), its children would open visible ones.
    flags = subprocess.CREATE_NO_WINDOW | subprocess.CREATE_NEW_PROCESS_GROUP
    try:
        # SSH servers and some terminals kill everything in their job object when they close.
        return popen(flags | subprocess.CREATE_BREAKAWAY_FROM_JOB)
    except PermissionError:  # the job doesn't allow its processes to leave
        return popen(flags)


def main() -> None:
    """Handle one request."""
    if not (request := sys.stdin.readline()):
        return
    try:
        program = start(**json.loads(request))
    except OSError as error:
        print(json.dumps({"error": str(error)}))
        return
    confirmed = False
    try:
        print(json.dumps({"pid": program.pid}), flush=True)
        # As long as this script waits, the system can't reuse the process ID.
        confirmed = bool(sys.stdin.readline())
    finally:
        if not confirmed:  # the caller was interrupted, so nobody would know about the program
            program.kill()


if __name__ == "__main__":
    main()
