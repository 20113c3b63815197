"""Install conda packages with py-rattler. ``conda_forge`` runs this as a process, so that Ctrl-C can end it at once.

It prints lines that start with PROGRESS, and if it fails, one that starts with FAILURE.
"""

import argparse
import asyncio
import os
import re
import time
import urllib.request
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from labkit.setup.conda_forge import FAILURE, PROGRESS
from labkit.setup.conda_settings import CondaSettings, read_settings

INDEX_TIMEOUT = 300.0  # seconds; a mirror's complete index can have 60 MB
STALL_TIMEOUT = 120.0  # seconds without any progress until a download is given up
# Packages have their location compiled in, to find configuration files there. The lab's folder can be moved and can
# have any name, so they get a location that only root could create. They find their libraries by relative paths.
COMPILED_PREFIX = "/nonexistent"
CREDENTIALS = re.compile(r"(?<=://)[^/\s]*@|(?<=/t/)[^/\s]+")  # user and password, or a token


class Progress:
    """Prints how much has been downloaded. rattler calls these methods from its own threads."""

    def __init__(self, total_bytes: int) -> None:
        self.last_change = time.monotonic()
        self._total_megabytes = round(total_bytes / 1e6)
        self._bytes_by_package: dict[int, int] = {}
        self._printed_megabytes = -1

    def on_populate_cache_start(self, operation: int, package_name: str) -> int:
        return operation

    def on_download_start(self, cache_entry: int) -> int:
        return cache_entry

    def on_download_progress(self, download_idx: int, progress: int, total: int | None) -> None:
        self.last_change = time.monotonic()
        self._bytes_by_package[download_idx] = progress
        megabytes = round(sum(self._bytes_by_package.values()) / 1e6)
        if megabytes != self._printed_megabytes:
            self._printed_megabytes = megabytes
            print(f"{PROGRESS}{megabytes} of {self._total_megabytes} MB", flush=True)

    def on_link_complete(self, index: int) -> None:
        self.last_change = time.monotonic()


async def install(args: argparse.Namespace) -> None:
    """Solve ``args.specs`` and install the packages in ``args.target``."""
    import rattler

    settings = read_settings()
    client = _client(settings)
    gateway = rattler.Gateway(cache_dir=args.index_cache, client=client)
    platform = rattler.Subdir.current()
    solving = rattler.solve(
        [settings.channel],
        args.specs,
        gateway=gateway,
        platforms=[platform, "noarch"],
        virtual_packages=rattler.VirtualPackage.detect(),
    )
    try:
        records = await asyncio.wait_for(solving, INDEX_TIMEOUT)
    except TimeoutError:
        raise TimeoutError(f"the package index didn't arrive within {INDEX_TIMEOUT:.0f} s") from None
    records = [record for record in records if record.name.normalized not in args.without]
    progress = Progress(sum(record.size or 0 for record in records))
    installing = rattler.install(
        records,
        args.target,
        cache_dir=args.package_cache,
        platform=platform,
        client=client,
        reporter=progress,
        show_progress=False,
        execute_link_scripts=False,
        alternative_target_prefix=COMPILED_PREFIX,
    )
    await unless_stalled(asyncio.ensure_future(installing), progress)


def _client(settings: CondaSettings) -> Any:
    """Return an HTTP client with the user's settings for conda, pixi and the operating system."""
    import rattler

    for scheme, proxy in (urllib.request.getproxies() | dict(settings.proxies)).items():
        os.environ[f"{scheme}_proxy"] = proxy
        os.environ[f"{scheme.upper()}_PROXY"] = proxy
    config = rattler.Config.load_from_default_locations("pixi")
    if certificates := settings.certificates or os.environ.get("REQUESTS_CA_BUNDLE"):
        os.environ["SSL_CERT_FILE"] = certificates
    if not settings.verify:
        config.set("tls-no-verify", "true")
    return rattler.Client.from_config(config, max_retries=1)


async def unless_stalled(installation: asyncio.Future[None], progress: Progress) -> None:
    """Wait for the installation. Raises TimeoutError if it stops making progress."""
    while not installation.done():
        if time.monotonic() > progress.last_change + STALL_TIMEOUT:
            raise TimeoutError(f"the download made no progress for {STALL_TIMEOUT:.0f} s")
        await asyncio.wait([installation], timeout=1)
    installation.result()


def describe(error: BaseException) -> str:
    """Return an error's message in one line, without the credentials that a URL in it may have."""
    message = " ".join(str(error).split()) or "no reason given"
    return CREDENTIALS.sub("", message)


def main(argv: Sequence[str] | None = None) -> int:
    """Install what the command line asks for, and return the exit status."""
    parser = argparse.ArgumentParser()
    parser.add_argument("specs", nargs="+")
    parser.add_argument("--target", type=Path, required=True)
    parser.add_argument("--index-cache", type=Path, required=True)
    parser.add_argument("--package-cache", type=Path, required=True)
    parser.add_argument("--without", action="append", default=[])
    try:
        asyncio.run(install(parser.parse_args(argv)))
    except Exception as error:  # rattler's errors have no common base class
        print(f"{FAILURE}{type(error).__name__}: {describe(error)}", flush=True)
        return 1
    return 0


if __name__ == "__main__":
    os._exit(main())  # rattler's threads may still be waiting for a server
