"""Load the Playground page's templates. They escape every value."""

from jinja2 import Environment, PackageLoader, StrictUndefined
from markupsafe import Markup
from sphinx.highlighting import PygmentsBridge

from labkit.base.words import listed
from labkit.setup.course_folder import current_course

_ENVIRONMENT = Environment(
    loader=PackageLoader("labkit.teaching.site.playground"),
    autoescape=True,
    undefined=StrictUndefined,
    trim_blocks=True,
    lstrip_blocks=True,
)


def _highlighted(code: str) -> Markup:
    """Return Python code as HTML with the classes that the website's theme colors."""
    return Markup(PygmentsBridge().highlight_block(code, "python"))


_ENVIRONMENT.filters["highlighted"] = _highlighted
_ENVIRONMENT.filters["listed"] = listed
_ENVIRONMENT.globals["course"] = current_course


def render(template: str, **values: object) -> str:
    """Return the HTML of one of the files in ``templates``, by its name without the suffixes."""
    return _ENVIRONMENT.get_template(f"{template}.html.j2").render(values)
