"""Read charts and the animated picture back from their shapes and labels."""
