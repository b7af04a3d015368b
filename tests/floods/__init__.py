"""The check that no flood stops a small node."""
