"""Make sure that every setting of a comparison takes effect, or that the user is told.

``combinations``  lists the settings that cancel each other
``checking``      holds the settings that each worker ends up with against those and their declarations
``overrides``     finds the settings that a user's subclass replaces
"""
