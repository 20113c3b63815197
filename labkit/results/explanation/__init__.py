"""Say in a few sentences what happened in a run, and why, as far as its record shows.

An explanation can name these causes:

- Dispatch: round-robin, a late subscriber, and prefetch.
- Acknowledgements: automatic, early and missing acks.
- Failures: crashes, disconnections, rejections, retries, dead-lettering, and a quorum queue's delivery limit.
- Restarts: the queue's durability and the message's persistence.
- Routing: a queue that no worker uses, or that doesn't exist.

It also mentions exceptions, double acks, crashed programs, an ineffective prefetch count and an unusually slow worker.

If a lot went wrong, some causes are left out: losses come before redeliveries, and dispatch is explained only if
nothing went wrong. Tasks are "acknowledged" rather than "processed" unless the lab saw the program's work. Runs saved
by earlier releases contain less information, so their explanations say less.
"""

# ``departures``, ``trails`` and ``sharing`` add the facts that this needs. ``disturbances`` and ``ending`` say
# what happened, the modules whose names end in ``_causes`` say why, and ``sentences`` picks what matters most.
