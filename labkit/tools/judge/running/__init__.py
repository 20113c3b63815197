"""Run the program for one trial: its queue, its tap, the log of its tasks, and advice in its own terms."""
