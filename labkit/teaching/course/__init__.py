"""Create a teacher's course, make its version of each lesson the original, and check it: ``labkit course``."""
