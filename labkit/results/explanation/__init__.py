"""Say in a few sentences what happened in a run, and why, as far as its record shows."""

# ``departures``, ``trails`` and ``sharing`` add the facts that this needs. ``disturbances`` finds what happened, and
# ``surprises`` and the modules whose names end in ``_causes`` find out why. What they return is worded in the modules
# whose names end in ``_findings``, and ``sentences`` picks what matters most.
