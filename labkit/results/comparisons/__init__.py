"""Several strategies side by side, as users get them: the table, its summary, its columns and its files."""
