"""Helpers for bucket_check.py and bucket_bench.py."""
