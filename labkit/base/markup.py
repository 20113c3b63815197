"""Build HTML from Jinja templates, which escape every value that isn't ``Markup`` already."""

import functools

lazy from jinja2 import Environment, StrictUndefined, Template
lazy from markupsafe import Markup


def render(template: str, /, **values: object) -> str:
    """Return the HTML of a template. The template must be a constant, and users' text belongs in ``values``."""
    return _compiled(template).render(values)


def fragment(template: str, /, **values: object) -> Markup:
    """Return the same as ``render``, for use in a table's cell or in another template, which won't escape it again."""
    return Markup(render(template, **values))


@functools.cache
def _compiled(source: str) -> Template:
    environment = Environment(
        autoescape=True, undefined=StrictUndefined, trim_blocks=True, lstrip_blocks=True
    )
    return environment.from_string(source)
