"""Make the HTML that the slides get: how to vote and how many have voted, or the bars."""

import functools
from urllib.parse import urlsplit

import segno

from labkit.base.ports import LOOPBACK
from labkit.base.words import plural
from labkit.teaching.classroom import dashboard_markup
from labkit.teaching.classroom.voting.room import Ballot


def slide_state(ballot: Ballot | None, url: str) -> dict[str, object]:
    """Return what ``voting.js`` needs to show this ballot, for a room whose page is at ``url``."""
    if ballot is None:
        return {"ballot": None}
    votes = len(ballot.choices)
    count = f"<b>{plural(votes, 'vote')}</b>"
    if not ballot.is_open:
        count += " · voting is closed"
    footer = f'<p class="count">{count}</p>'
    style = f"<style>.labkit-vote {{ {dashboard_markup.ANSWERS_STYLE} }}</style>"
    result = ""
    if votes and ballot.outcome:
        heading = f'<p class="count"><b>{plural(votes, "vote")}</b></p>'
        result = style + heading + dashboard_markup.counts(ballot.poll)
    return {
        "ballot": ballot.id,
        "open": ballot.is_open,
        "votes": votes,
        "invitation": _invitation(url, count),
        "bars": style + dashboard_markup.answers(ballot.poll) + footer,
        "result": result,
    }


def _invitation(url: str, count: str) -> str:
    if urlsplit(url).hostname == LOOPBACK:
        count += " · phones need --lan to connect"
    address = f'<p>Scan the code, or vote at</p><p class="address">{url.removeprefix("http://")}</p>'
    return f'{_qr_code(url)}<div>{address}<p class="count">{count}</p></div>'


@functools.cache
def _qr_code(url: str) -> str:
    return segno.make_qr(url).svg_inline(omitsize=True, light="white", title="QR code for the voting page")
