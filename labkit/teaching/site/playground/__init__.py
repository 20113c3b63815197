"""The website's Playground page, which replays scenarios that were recorded on a real broker.

``recording`` runs a scenario with every strategy, ``scenario_files`` saves what the browser needs to show it, and
``page`` turns the saved scenarios into the page.

Two strategies on the page may come from different races, although every race uses the same tasks, workers and faults.
The verdict and the numbers follow the reader's selection, but the charts always show the scenario's own strategies.
"""

from labkit.teaching.site.playground.page import copy_assets, playground_page, site_scenarios
from labkit.teaching.site.playground.recording import Recording, record
from labkit.teaching.site.playground.scenario_files import write_scenario

__all__ = ["Recording", "copy_assets", "playground_page", "record", "site_scenarios", "write_scenario"]
