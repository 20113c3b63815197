"""The environment variables in which a learner's programs find the lab's broker.

``labkit shell`` sets them. ``labkit.setup.venv_hook`` runs this module and reads them from a pipe.
"""

import json
import ssl
import sys
from pathlib import Path

from labkit.base.ca_file import for_any_client
from labkit.base.log import ignoring
from labkit.base.paths import require_trusted_owner, state_directory, state_path
from labkit.base.shared_files import write_if_changed
from labkit.base.typed_commands import as_typed
from labkit.errors import BrokerDownError, BrokerNotInstalledError, LabError
lazy from labkit import brokers
lazy from labkit.brokers import Broker
lazy from labkit.brokers.local_broker import LocalBroker
lazy from labkit.management.http_client import PUBLIC_AUTHORITIES


def variables_for(broker: Broker) -> dict[str, str]:
    """Return the broker's addresses in AMQP_URL, MANAGEMENT_URL and PROMETHEUS_URL.

    If LABKIT_CA names a certificate authority, SSL_CERT_FILE includes it, because Celery looks nowhere else.
    """
    # A shell can be opened before the broker's first start, and keeps its variables.
    if isinstance(broker, LocalBroker) and not broker.login.is_chosen():
        broker.update_password()
    url, trust = for_any_client(broker.amqp_url)
    variables = {"AMQP_URL": url}
    if broker.management_url:
        variables["MANAGEMENT_URL"] = broker.management_url
    if broker.prometheus_urls:
        variables["PROMETHEUS_URL"] = ",".join(broker.prometheus_urls)
    for name, file in trust.items():
        variables[name] = _add_public_authorities(file)
    return variables


def _add_public_authorities(file: str) -> str:
    """Return a file that also has the certificate authorities that curl, uv and others need for the internet."""
    public = ssl.get_default_verify_paths().cafile or PUBLIC_AUTHORITIES
    bundle = state_directory() / "authorities.pem"
    content = Path(file).read_bytes() + b"\n" + Path(public).read_bytes()
    write_if_changed(bundle, content)
    return str(bundle)


def _broker_in_use() -> Broker:
    """Return the lab's broker. Raises BrokerDownError if it's stopped, because its port may be someone else's now.

    A broker that a lesson has killed or is restarting counts as in use, so that workers can wait for it.
    """
    require_trusted_owner(state_path())
    with ignoring(BrokerNotInstalledError):  # starting it installs it
        broker = brokers.find(fetch=False)
        if not broker.can_restart or broker.in_use():
            return broker
    raise BrokerDownError(
        "The lab's broker isn't running.", do="Start it with `python3 -m labkit broker start`."
    )


def main() -> int:
    """Write the variables to a pipe as JSON, or the reason why there are none to stderr. Return the exit status."""
    if sys.stdout.isatty():
        sys.exit("This module is for the lab's internal use. Try `python3 -m labkit broker status`.")
    try:
        print(json.dumps(variables_for(_broker_in_use())))
    except LabError as error:
        sys.stderr.buffer.write(as_typed(f"{error.what} {error.do}").encode("utf-8", "replace"))
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
