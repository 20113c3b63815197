"""Say what to do about a failed download, as far as the evidence shows its cause. Standard library only."""

import re

NO_NETWORK = re.compile(
    r"NewConnectionError|ConnectTimeout|ReadTimeout|ProxyError|NameResolution|name resolution|"
    r"dns error|Max retries|unreachable|Could not resolve|failure resolving|no such host|"
    r"[Cc]onnection (refused|reset|timed out)|didn't arrive within|made no progress"
)
NO_SPACE = re.compile(r"no space left|dis[ck] quota exceeded|enough (free )?space", re.IGNORECASE)
CHECK_NETWORK = "Check your internet connection (if you're behind a proxy, set HTTPS_PROXY) and try again."
FREE_SPACE = "Free up some disk space and try again."


def download_advice(output: str) -> str:
    """Return the advice for a downloader that failed with this output. It follows a quote of the failure."""
    if NO_SPACE.search(output):
        return FREE_SPACE
    if NO_NETWORK.search(output):
        return CHECK_NETWORK
    return "Fix that problem and try again."
