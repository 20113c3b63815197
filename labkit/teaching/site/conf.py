"""Sphinx's settings for the website: https://www.sphinx-doc.org/en/master/usage/configuration.html."""

project = html_title = "The work-queue lab"
extensions = [
    "myst_nb",
    "sphinx.ext.autodoc",
    "sphinx.ext.autosummary",
    "sphinx.ext.napoleon",
    "labkit.teaching.site.accessibility",
    "labkit.teaching.site.api_reference",
    "labkit.teaching.site.link_preview",
]
html_theme = "furo"
html_static_path = ["static"]
html_css_files = ["picture.css", "site.css"]
_scripts = ("picture.js", "predictions.js", "buttons.js", "scrolling.js")
html_js_files = [(script, {"defer": "defer"}) for script in _scripts]
templates_path = ["templates"]
html_copy_source = html_show_sourcelink = html_show_copyright = False
nb_execution_mode = "off"  # labkit has run the notebooks
nb_merge_streams = True
nb_code_prompt_show = "Show the code"
nb_code_prompt_hide = "Hide the code"
nb_ipywidgets_js: dict[str, dict[str, str]] = {}  # nothing comes from other servers
myst_enable_extensions = ["attrs_block"]
myst_heading_anchors = 4
suppress_warnings = ["myst.header", "misc.highlighting_failure"]  # for cells that aren't pure Python

# The API reference
autodoc_member_order = "bysource"
autosummary_generate = False  # api_reference.py writes the pages
napoleon_numpy_docstring = False
napoleon_attr_annotations = False  # the signature already has the types
napoleon_use_ivar = True  # lists attributes as compactly as arguments
python_maximum_signature_line_length = 80  # a longer signature gets one line per parameter
python_use_unqualified_type_names = True
add_module_names = False
# Sphinx would copy a thousand entries for each page's sidebar, which takes a quarter of the build. The reference has
# its own lists of links instead.
toc_object_entries = False
