"""``charts.backlog``: the depth of a queue over time, in one run or in several."""
