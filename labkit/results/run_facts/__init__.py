"""Compute the facts of one run from its record. Everything else only ranks, explains or formats them."""
