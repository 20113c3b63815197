"""Run the lessons, their programs and their exercises, and check what they show."""
