"""Sphinx's settings for the website: https://www.sphinx-doc.org/en/master/usage/configuration.html."""

project = html_title = "The work-queue lab"
extensions = ["myst_nb"]
exclude_patterns = ["README.md"]  # the home page includes it
html_theme = "furo"
html_static_path = ["static"]
html_css_files = ["picture.css", "site.css"]
html_js_files = [(script, {"defer": "defer"}) for script in ("picture.js", "predictions.js", "buttons.js")]
templates_path = ["templates"]
html_copy_source = html_show_sourcelink = html_show_copyright = False
nb_execution_mode = "off"  # labkit has run the notebooks
nb_merge_streams = True
nb_code_prompt_show = "Show the code"
nb_code_prompt_hide = "Hide the code"
nb_ipywidgets_js: dict[str, dict[str, str]] = {}  # nothing comes from other servers
myst_enable_extensions = ["attrs_block"]
myst_heading_anchors = 4
suppress_warnings = ["myst.header", "misc.highlighting_failure"]  # of cells that are not Python alone
