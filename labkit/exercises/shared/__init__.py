"""The machinery that all lessons share: exercises, the harness for learners' code, and the reader of their texts."""
