"""Work out what the judged program did with its tasks, from its traffic and from the activity of its processes."""
