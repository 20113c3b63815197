"""Describe each moment of a run as a scene with a caption, and put scenes together as a film."""
