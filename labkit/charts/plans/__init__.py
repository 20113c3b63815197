"""``charts.plan``: the planner's recommendation for a prefetch count or a strategy."""
