"""``charts.waits``: how long tasks waited with each strategy."""
