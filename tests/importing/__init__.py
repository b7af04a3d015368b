"""Tests of `roost import`, and helpers for import_check.py."""
