"""Say in a few sentences what happened in a run, and why, as far as its record shows."""

# ``departures``, ``trails``, ``tally`` and ``sharing`` add the facts that this needs. ``disturbances`` and ``account``
# find what happened, which ``intervention_text`` and ``ending`` word for captions, titles and summaries too.
# ``surprises`` and the modules whose names end in ``_causes`` find out why. What they return is worded in the modules
# whose names end in ``_findings``, and ``sentences`` picks what matters most.
