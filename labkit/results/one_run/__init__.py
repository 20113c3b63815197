"""One finished run, real or simulated, as users get it: its file, its DataFrames and its tasks' histories."""
