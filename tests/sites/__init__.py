"""Checks of sites on real nodes, behind nginx and a slow link."""
