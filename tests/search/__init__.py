"""The check of search on real nodes, and what its benchmark shares with it."""
