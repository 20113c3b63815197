"""The modules that use the operating system also have the right types on the systems that the tests aren't running on.

This finds functions and signals that a system lacks, such as ``os.geteuid`` on Windows. mypy checks one platform per
run, and test_types.py has the only full run. The runs here take seconds because they don't follow imports.
"""

import re
import subprocess
import sys

import pytest
from support.commands.terminal import ROOT

OTHER_PLATFORMS = [platform for platform in ("linux", "win32", "darwin") if platform != sys.platform]
SYSTEM_MODULES = (
    "asyncio|ctypes|errno|fcntl|grp|mmap|msvcrt|multiprocessing|os|psutil|pty|pwd|resource|select|selectors|signal"
    "|socket|socketserver|subprocess|termios|tty|_winapi|winreg"
)
USES_THE_SYSTEM = re.compile(
    rf"sys\.(platform|getwindowsversion)|time\.(clock_|CLOCK_|tzset)|^\s*(import|from) ({SYSTEM_MODULES})\b",
    re.MULTILINE,
)
# mypy reports these wrongly when it doesn't follow imports.
NEED_IMPORTS = ("has-type", "misc", "no-any-return", "untyped-decorator", "unused-ignore")
NOT_FOLLOWED = "does not explicitly export"  # what it says about a submodule that it skipped
MISTAKE = """import os, sys
if sys.platform == "{platform}":
    os.getcwd(1)
"""


@pytest.mark.parametrize("platform", OTHER_PLATFORMS)
def test_the_modules_that_use_the_system_have_the_right_types_on(platform, mypy, tmp_path):
    paths = sorted((ROOT / "labkit").rglob("*.py"))
    modules = [path.relative_to(ROOT) for path in paths if USES_THE_SYSTEM.search(path.read_text("utf-8"))]
    assert "program_windows.py" in [module.name for module in modules]
    mistake = tmp_path / "mistake.py"  # proves that this platform's branches are checked
    mistake.write_text(MISTAKE.format(platform=platform), encoding="utf-8")
    options = [
        f"--platform={platform}",
        f"--cache-dir=.mypy_cache/{platform}",  # mypy discards a cache that was written for another platform
        "--follow-imports=skip",
        "--ignore-missing-imports",
        *(f"--disable-error-code={code}" for code in NEED_IMPORTS),
    ]
    command = [*mypy, *options, *modules, mistake]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, errors="replace")
    errors = [line for line in done.stdout.splitlines() if ": error: " in line and NOT_FOLLOWED not in line]
    assert len(errors) == 1, done.stdout + done.stderr
    assert 'mistake.py:3: error: Too many arguments for "getcwd"' in errors[0]
