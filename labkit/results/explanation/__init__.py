"""Say in a few sentences what happened in a run, and why, as far as its record shows."""

# ``departures``, ``trails``, ``tally`` and ``sharing`` add the facts that this needs. ``disturbances`` and ``account``
# find what happened, which ``intervention_text`` and ``ending`` word for captions, titles and summaries too.
# ``dispatch``, ``limits``, ``redeliveries``, ``removals``, ``leftovers``, ``surprises`` and ``scaler`` find out why. In
# them, each rule is followed by the findings that it yields and their words. ``sentences`` picks what matters most.
