"""Runs with random faults, and the witnesses that their records are checked against."""
