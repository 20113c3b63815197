"""Open a lab for one check, apart from the notebook's own, and restart its broker."""

from secrets import token_hex

from labkit.lab import Lab


def open_lab() -> Lab:
    """Return a lab for one check."""
    return Lab(f"exercise{token_hex(3)}", progress=False)


def restart_broker(lab: Lab) -> None:
    """Print that RabbitMQ restarts, and restart it."""
    print("The checker is restarting RabbitMQ now.")
    lab.restart_broker()
