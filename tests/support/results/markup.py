"""Read generated HTML without a browser."""

from xml.etree import ElementTree


def parse(markup):
    """Return an element that contains the markup. Unbalanced tags and unescaped text raise an error."""
    return ElementTree.fromstring(f"<body>{markup}</body>")


def text_of(element):
    """Return the text that a reader sees in an element."""
    if element.tag == "style":
        return ""
    return (element.text or "") + "".join(text_of(child) + (child.tail or "") for child in element)


def cells_of(element):
    """Return the text of every table cell, row by row."""
    return [[text_of(cell) for cell in row] for row in element.iter("tr")]


def style_of(element):
    """Return the declarations of an element's style attribute, in lower case because CSS ignores case."""
    declarations = [part.split(":") for part in element.get("style", "").lower().split(";") if part]
    return {name.strip(): value.strip() for name, value in declarations}
