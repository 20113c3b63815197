"""Restore the views of the shop that earlier releases of lesson 11's notebook use."""

from __future__ import annotations

from email.message import EmailMessage
from typing import Any

from labkit.compat.aliases import adds_to
from labkit.exercises.lesson_11.shop_effects import Effects, Shop, _count_by_order


@adds_to(Shop)
class _Mailbox:
    @property
    def mails(self: Any) -> list[EmailMessage]:
        """Return the emails as a mailbox that hides repeated Message-IDs shows them."""
        seen: set[str] = set()
        shown = []
        for email in list(self.emails):
            message_id = email["Message-ID"]
            if message_id in seen:
                continue
            if message_id:
                seen.add(message_id)
            shown.append(email)
        return shown

    @property
    def effects(self: Any) -> Effects:
        """Return ``counts`` with ``mails`` under "mail", in place of the emails."""
        counts = self.counts
        return {"picture": counts["picture"], "sale": counts["sale"], "mail": _count_by_order(self.mails)}
