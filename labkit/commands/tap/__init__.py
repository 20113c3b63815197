"""``labkit tap``, and the table of connections that it shows."""
