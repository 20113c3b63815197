"""Keep the members of a class and their codes in a file, so that everybody finds their work again."""

import hmac
import json
import secrets
from collections.abc import Iterator
from dataclasses import asdict, dataclass
from pathlib import Path
from urllib.parse import quote, urlsplit

from labkit.base.paths import has_content, write_private
from labkit.brokers import Broker
from labkit.brokers.broker import endpoint
from labkit.errors import SetupError

CLASS = "class"  # the virtual host of the votes
TEACHER = "teacher"
LETTERS = "abcdefghkmnpqrstwxyz"  # without those that look like another letter or a digit
CODE_LENGTH = 8  # letters: 2.6e10 codes
# Of a learner at the same time: open notebooks, their exercises, the judge. Each has a virtual host of its own, which
# costs RabbitMQ 0.05 s of processor time when it is created, and again at every start.
OPEN_LABS = 8


@dataclass(frozen=True)
class Member:
    """A member of the class, and user of the hub; see ``Roster.account`` for the user of the broker."""

    name: str
    code: str  # the password for the hub and for the broker


class Roster:
    """The members of the class in the folder ``home``: a teacher, and the learners."""

    def __init__(self, home: Path) -> None:
        self.home = home
        self._file, self._suffix = home / "codes.json", home / "suffix"
        try:
            known = json.loads(self._file.read_text(encoding="utf-8")) if self._file.exists() else []
            self._members = {member["name"]: Member(**member) for member in known}
        except (ValueError, KeyError, TypeError) as error:
            raise SetupError(
                f"The file with the class's login codes, {self._file}, is damaged.",
                do="Restore it from a backup, or delete it to give everyone a new code. Their work is kept.",
            ) from error

    def grow(self, learners: int) -> None:
        """Add members until there are a teacher and this many learners. Existing members stay, and keep their codes."""
        for name in (TEACHER, *(f"learner-{number:02}" for number in range(1, learners + 1))):
            code = "".join(secrets.choice(LETTERS) for _ in range(CODE_LENGTH))
            self._members.setdefault(name, Member(name, code))
        write_private(self._file, json.dumps([asdict(member) for member in self], indent=1))
        if not has_content(self._suffix):
            write_private(self._suffix, secrets.token_hex(4))

    def __iter__(self) -> Iterator[Member]:
        return iter(self._members.values())

    def __getitem__(self, name: str) -> Member:
        return self._members[name]

    @property
    def learners(self) -> list[Member]:
        """Return all members except the teacher."""
        return [member for member in self if member.name != TEACHER]

    def member_with(self, code: str) -> Member | None:
        """Return the member with this code, or None. Capitals, spaces and hyphens do not matter."""
        typed = "".join(filter(str.isalpha, code.lower())).encode()
        return next((member for member in self if hmac.compare_digest(member.code.encode(), typed)), None)

    def account(self, name: str, broker: Broker) -> str:
        """Return the name of a member's user and virtual host on the broker, or that of the virtual host ``CLASS``.

        A broker by URL may serve others, who have a user ``teacher``, too: there it ends with this class's own suffix.
        """
        return f"{name}-{self._suffix.read_text(encoding='utf-8')}" if broker.kind == "remote" else name

    def lab_vhosts(self, member: Member, broker: Broker) -> list[str]:
        """Return the virtual hosts for this member's lessons. The member's own programs use that of the account."""
        return [f"{self.account(member.name, broker)}-lab-{number}" for number in range(1, OPEN_LABS + 1)]

    def url(self, member: Member, broker: Broker, vhost: str | None = None) -> str:
        """Return a member's address of the broker, with the password; ``vhost`` default: the member's own."""
        url, user = broker.amqp_url, self.account(member.name, broker)
        path = quote(self.account(vhost, broker) if vhost else user, safe="")
        address = f"{user}:{member.code}@{endpoint(url)}"
        return urlsplit(url)._replace(netloc=address, path=f"/{path}").geturl()

    def folder(self, member: Member) -> Path:
        """Return the folder with this member's copies of the lessons."""
        return self.home / "work" / member.name
