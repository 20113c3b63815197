"""Understand the command that is judged: its arguments, and the task framework that it uses."""
