"""A class on one broker: its members, the hub that starts a JupyterLab for each, and the teacher's page."""
