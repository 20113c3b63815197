"""``charts.loads``: each worker's load over time, as areas or as a heat map, and each worker's totals."""
