"""Samples and metrics of made-up or random runs, and checks of what is claimed about their loads."""
