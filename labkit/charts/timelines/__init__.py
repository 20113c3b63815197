"""``charts.timeline``: which worker processed which task, and when, in one run or in a comparison."""
