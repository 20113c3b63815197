"""Write the course and the manual as a static website, with Sphinx and MyST-NB."""

from labkit.site.examples import with_example
from labkit.site.website import PLAYGROUND, write_website

__all__ = ["PLAYGROUND", "with_example", "write_website"]
