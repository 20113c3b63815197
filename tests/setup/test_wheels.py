"""The requirements install without a compiler on every system. This asks the package index, so it runs at night."""

import os
import subprocess

import pytest

from labkit.setup import bootstrap, conda_forge, python_packages

FILES = (
    bootstrap.REQUIREMENTS,
    bootstrap.TEST_REQUIREMENTS,
    bootstrap.CLASS_REQUIREMENTS,
    bootstrap.SITE_REQUIREMENTS,
    conda_forge.REQUIREMENTS,
)
PLATFORMS = (
    "x86_64-manylinux_2_28",
    "aarch64-manylinux_2_28",
    "x86_64-apple-darwin",
    "aarch64-apple-darwin",
    "x86_64-pc-windows-msvc",
)


def resolve(requirements, *options):
    """Return the exact versions that uv would install for the text of a requirements file."""
    uv = python_packages.prepare_uv()
    result = subprocess.run(
        [python_packages.UV_PROGRAM, "pip", "compile", "-", "--quiet", *uv.options, *options],
        input=requirements,
        env={**os.environ, **uv.variables},
        capture_output=True,
        encoding="utf-8",
    )
    assert result.returncode == 0, result.stderr
    return result.stdout


@pytest.mark.night
@pytest.mark.parametrize("platform", PLATFORMS)
def test_every_package_that_the_lab_installs_has_a_wheel(installation, platform):
    target = (f"--python-platform={platform}", "--python-version=3.15")
    requirements = "\n".join(python_packages.requirements_in(FILES))
    # Two steps, because with --only-binary uv would settle for older versions than a real installation gets.
    pinned = resolve(requirements, *target)
    resolve(pinned, *target, "--no-deps", "--only-binary=:all:")
