"""The files that every new course starts with, besides the core lessons."""
