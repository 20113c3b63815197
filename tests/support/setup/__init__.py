"""Checkouts, machines and mirrors to install on or from, and the programs that tests install."""
