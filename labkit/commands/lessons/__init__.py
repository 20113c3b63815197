"""Open the lessons, and work with your copies: ``start``, ``editor``, ``shell``, ``reset`` and ``report``."""
