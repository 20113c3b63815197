"""Generated strategies, and a naive simulation to check the model against."""
