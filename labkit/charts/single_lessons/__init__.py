"""Small charts that one lesson needs, with a module for each."""
