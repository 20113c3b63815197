"""Keep ``TcpProxy.seconds``, also in programs that never import ``Tap``."""

from collections.abc import Mapping
from typing import Any

from labkit.compat.aliases import adds_to
from labkit.tap.tcp_proxy import TcpProxy


@adds_to(TcpProxy)
class _Latency:
    _options: Mapping[str, Any]

    @property
    def seconds(self) -> float:
        """The delay in each direction."""
        return float(self._options["delay"])
