"""Work out what a comparison will run, how long that takes, and how it is sped up, before anything starts."""
