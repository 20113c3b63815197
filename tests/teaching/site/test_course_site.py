"""A teacher's course becomes a website of its own, even if its notebooks are untidy. No lesson runs here."""

import base64
import html
import re
from urllib.parse import unquote

import nbformat
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook, new_output, new_raw_cell
from support.commands.terminal import labkit

from labkit.setup.course_folder import COURSE_VARIABLE
from labkit.teaching.site import write_website

PICTURE = "R0lGODlhAQABAAAAACH5BAEKAAEALAAAAAABAAEAAAICTAEAOw=="
LINKS = "[da](02%20Übung.ipynb#Weg) [fehlt](06_failures.ipynb) [weg](#Weg) [Rennen](playground.ipynb)"


def write_course(folder):
    (folder / "Bilder").mkdir(parents=True)
    (folder / "Bilder" / "grün.gif").write_bytes(base64.b64decode(PICTURE))
    (folder / "README.md").write_text("[Los](<02 Übung.ipynb>) ![Logo](Bilder/grün.gif)", encoding="utf-8")
    (folder / "Notizen.md").write_text("Nur für mich", encoding="utf-8")
    card = {"text/plain": "Predict: Wer?\n  - Ada\n  - Ben", "text/html": "Wer?<ul><li>Ada<li>Ben</ul>"}
    prediction = new_code_cell(
        "# Deine Vorhersage\nimport os\nguess = predict()",
        metadata={"jupyter": {"source_hidden": True}},
        outputs=[new_output("display_data", card)],
    )
    experiment = new_code_cell("!echo 42", outputs=[new_output("stream", text="42")])
    pasted = new_markdown_cell("![Foto](attachment:a.gif)", attachments={"a.gif": {"image/gif": PICTURE}})
    notebooks = {
        "01_eins": [new_markdown_cell(f"# Eins\n#### Tief\n{LINKS}\n\n---"), pasted, new_raw_cell("roh")],
        "02 Übung": [prediction, experiment],
        "Anhang": [],
    }
    for name, cells in notebooks.items():
        nbformat.write(new_notebook(cells=cells), folder / f"{name}.ipynb")


def links_in(path):
    article = path.read_text(encoding="utf-8").partition("<article")[2].partition("</article>")[0]
    addresses = re.findall(r'<a class="reference[^>]*href="([^"#]*)', article)
    return [unquote(html.unescape(address)) for address in addresses]


def test_a_course_gets_its_own_pages_with_working_links_and_predictions(tmp_path, monkeypatch, page):
    course = tmp_path / "Übungen für Queues & Co"
    site = tmp_path / "site"
    write_course(course)
    files = sorted(course.rglob("*"))
    monkeypatch.setenv(COURSE_VARIABLE, str(course))

    assert write_website(tmp_path / "executed", site)
    assert "--to" in labkit("site", "--course", ".", cwd=course).stderr

    assert sorted(course.rglob("*")) == files
    lessons = ["notebooks/01_eins.html", "notebooks/02 Übung.html", "notebooks/Anhang.html"]
    assert sorted(path.relative_to(site).as_posix() for path in site.glob("*/*.html")) == lessons
    assert links_in(site / "index.html") == [lessons[1], *lessons]
    assert links_in(site / lessons[0]) == ["02 Übung.html"]
    for name in ("index.html", lessons[0]):
        page.goto((site / name).as_uri())
        assert page.locator("article img").evaluate("image => image.naturalWidth") == 1
        assert course.name in page.title()
    page.goto((site / lessons[1]).as_uri())
    output = page.locator(".output.stream")
    assert not output.is_visible()
    page.get_by_role("button", name="Just show me").first.click()
    assert output.is_visible()
