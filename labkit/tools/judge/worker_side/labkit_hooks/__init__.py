"""Hooks that the judge loads into a Celery or dramatiq worker, through the framework's own command line.

They run in the user's Python, which may not have labkit, so they import only the standard library and the framework.
A hook keeps the worker away from other brokers, reports its settings, and makes one task as slow as a trial needs.
"""
