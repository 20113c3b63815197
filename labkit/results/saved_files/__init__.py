"""Read the tables of saved comparisons and studies."""
