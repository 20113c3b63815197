"""Recorded and simulated management APIs, for the diagnosis."""
