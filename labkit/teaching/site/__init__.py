"""Write the course and the manual as a static website, with Sphinx and MyST-NB.

``labkit site`` runs one lesson per core, each on a temporary broker. If the lab's RabbitMQ is in Docker or on another
machine, the lessons run there, one at a time. Outputs and recordings are kept in ``.labkit/teaching/site``.
"""

from labkit.teaching.site.examples import with_example
from labkit.teaching.site.opening_recorder import OPENINGS, record_opening
from labkit.teaching.site.website import PLAYGROUND, write_website

__all__ = ["OPENINGS", "PLAYGROUND", "record_opening", "with_example", "write_website"]
