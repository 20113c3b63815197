"""The trials, with a module for each kind. ``catalog`` lists them."""
