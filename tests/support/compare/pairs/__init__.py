"""Generate strategies that cover every pair of settings, and check them against the same setup built by hand.

A *factor* is a setting, a queue argument or a way of running a strategy. A *case* is a dictionary that gives some of
the factors a value; the others keep their defaults. ``tests/compare/test_pairs.py`` has the tests.
"""
