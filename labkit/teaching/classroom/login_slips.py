"""Write a page to print and cut up, so that each learner gets to see only their own code."""

import re
from html import unescape
from pathlib import Path

from labkit.base.log import ignoring
from labkit.base.markup import render
from labkit.base.paths import write_private
from labkit.teaching.classroom.roster import TEACHER, Roster

FILE = "login-slips.html"
ADDRESS_ON_SLIP = re.compile(r"Open <b>(https?://[^<\s]+)</b>")
PAGE = """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Login slips</title>
<style>
  body { font-family: system-ui, sans-serif }
  main { display: grid; grid-template-columns: 1fr 1fr }
  section { padding: .5em 1em; border: 1px dashed gray; break-inside: avoid; overflow-wrap: anywhere }
  section p { margin: .4em 0 }
  code { font-size: 1.6em; letter-spacing: .1em }
  small { font-size: .6em }
  @media screen and (max-width: 600px) { main { grid-template-columns: 1fr } }
  @media print { header { display: none } }
</style>
<header><p><b>These codes are passwords, so don't project this page.</b>
Print it, cut it up, and give each learner one slip.</p></header>
<main>
{% for member in learners %}
<section><p>Open <b>{{ address }}</b> and enter this code:</p><p><code>{{ member.code }}</code></p>
<p>You are {{ member.name }}. Keep this slip, because you'll need the code to get back to your work.</p>
{% if fingerprint %}<p><small>Certificate fingerprint (SHA-256): {{ fingerprint }}</small></p>{% endif %}
</section>
{% endfor %}
</main>
</html>
"""


def address_on_slips(roster: Roster) -> str | None:
    """Return the address on the slips that were written last, or None if there are none."""
    with ignoring(OSError):
        page = _file(roster).read_text(encoding="utf-8", errors="replace")
        if slip := ADDRESS_ON_SLIP.search(page):
            return unescape(slip[1])
    return None


def _file(roster: Roster) -> Path:
    return roster.folder(roster[TEACHER]) / FILE


def write_slips(roster: Roster, address: str, fingerprint: str = "") -> Path:
    """Write a slip for each learner into the teacher's folder, and return the file."""
    file = _file(roster)
    write_private(file, render(PAGE, learners=roster.learners, address=address, fingerprint=fingerprint))
    return file
