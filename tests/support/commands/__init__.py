"""Ways to run the command line: in the test's own process, or in a terminal."""
