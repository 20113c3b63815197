"""``charts.comparison``, which shows a verdict, and the set of all of a comparison's charts."""
