"""Helpers for search_check.py and search_bench.py."""
