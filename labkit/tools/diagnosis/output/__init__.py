"""Show a diagnosis: in words and tables, as a chart or sparklines, in a terminal, a notebook or a file."""
