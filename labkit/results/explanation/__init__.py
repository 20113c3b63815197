"""Say in a few sentences what happened in a run, and why, as far as its record shows."""

# ``departures``, ``trails`` and ``sharing`` add the facts that this needs. ``disturbances`` says
# what happened, the modules whose names end in ``_causes`` say why, and ``sentences`` picks what matters most.
