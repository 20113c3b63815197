"""Turn the runs of a comparison into the lanes of a race, live or recorded."""
