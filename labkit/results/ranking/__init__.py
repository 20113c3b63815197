"""Measure each strategy of a comparison, and find the winner, or the doubt that prevents one."""
