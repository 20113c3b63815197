"""The pytest plugins and scripts that select, share out and repeat the tests."""
