"""The messages that a program is tried with: the judge's own, or the user's, with their placeholders and files."""
