"""``charts.curves``: when each strategy wins, across the values of a setting."""
