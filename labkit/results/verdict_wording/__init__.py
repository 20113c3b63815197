"""Put a comparison's verdict into words: what it leads with, its warnings, and what fits its limit."""
