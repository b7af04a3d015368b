"""Tests of `roost import`."""
