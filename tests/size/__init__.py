"""Helpers for the checks and the benchmark of large, old and nearly full stores."""
