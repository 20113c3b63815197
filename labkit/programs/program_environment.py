"""The environment variables with which the lab starts a program: where the broker is, and how to print."""

import os
from urllib.parse import quote

import pika

from labkit.base.ca_file import authority, trusting

# The environment variables in which programs look for the broker: those of RabbitMQ's and CloudAMQP's examples, of
# Bunny, and of Celery, which prefers its own to its configuration.
URL_VARIABLES = ("AMQP_URL", "RABBITMQ_URL", "CLOUDAMQP_URL", "CELERY_BROKER_URL")
HOST_VARIABLES = ("AMQP_HOST", "RABBITMQ_HOST")
PORT_VARIABLES = ("AMQP_PORT", "RABBITMQ_PORT")
VHOST_VARIABLES = ("AMQP_VHOST", "RABBITMQ_VHOST")
# With these, a Python program's lines arrive as they are printed, and in the encoding that ``Program`` expects.
OUTPUT_VARIABLES = {"PYTHONUNBUFFERED": "1", "PYTHONIOENCODING": "utf-8"}
# Jupyter's kernel sets the first two. They put color codes into Python's tracebacks, which the lab reads.
COLOR_VARIABLES = ("FORCE_COLOR", "CLICOLOR_FORCE", "PYTHON_COLORS")
# Programs in copies of earlier lessons use it, and these lessons read what the programs print.
NO_WARNING = "ignore:BlockingConnection is deprecated:DeprecationWarning"


def plain_environment() -> dict[str, str]:
    """Return this Python's environment, changed so that a program's output is plain text that arrives immediately."""
    inherited = {name: value for name, value in os.environ.items() if name not in COLOR_VARIABLES}
    return inherited | OUTPUT_VARIABLES


def environment(url: str, parameters: pika.connection.Parameters) -> dict[str, str]:
    """Return this Python's environment, with the broker's address in the variables that programs read."""
    inherited = plain_environment()
    if inherited.get("LABKIT_AMQP_URL"):  # or else `labkit worker` would bypass the tap
        inherited["LABKIT_AMQP_URL"] = url
    return {
        **inherited,
        **dict.fromkeys(URL_VARIABLES, url),
        **dict.fromkeys(HOST_VARIABLES, parameters.host),
        **dict.fromkeys(PORT_VARIABLES, str(parameters.port)),
        **dict.fromkeys(VHOST_VARIABLES, parameters.virtual_host),
        "PYTHONWARNINGS": ",".join(filter(None, (NO_WARNING, os.environ.get("PYTHONWARNINGS")))),
    }


def url_with_password(parameters: pika.connection.Parameters) -> str:
    """Return the URL for these parameters, with user and password, for any AMQP client."""
    scheme = "amqps" if parameters.ssl_options else "amqp"
    user = ""
    if isinstance(who := parameters.credentials, pika.PlainCredentials):
        user = f"{_quoted(who.username or '')}:{_quoted(who.password or '')}@"
    host = f"[{parameters.host}]" if ":" in parameters.host else parameters.host
    heartbeat = f"?heartbeat={parameters.heartbeat}" if isinstance(parameters.heartbeat, int) else ""
    url = f"{scheme}://{user}{host}:{parameters.port}/{_quoted(parameters.virtual_host)}{heartbeat}"
    return trusting(url, authority() if parameters.ssl_options else None)


def _quoted(text: str) -> str:
    return quote(text, safe="")
