"""Configure the server of every JupyterLab that the lab starts. Jupyter runs this file."""

import sys

c = get_config()  # type: ignore[name-defined]  # noqa: F821 - Jupyter gives it
c.ServerApp.terminado_settings = {"shell_command": [sys.executable, "-m", "labkit", "shell"]}
c.LabApp.news_url = None
c.LabApp.check_for_updates_class = "jupyterlab.NeverCheckForUpdate"
# Require a login for every route that does not explicitly opt out.
c.ServerApp.allow_unauthenticated_access = False
# Voila would otherwise serve every image below the root folder, without a login.
c.VoilaConfiguration.file_allowlist = []
