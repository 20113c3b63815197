"""Helpers that the tests share. Each module says what it is for."""
