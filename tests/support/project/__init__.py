"""Read the project itself: its manual, its public API and its releases."""
