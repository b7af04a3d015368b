"""Runs the checks of `.ci/checks.toml`, with the tools of `.ci/tools.toml`.

Reading order: `table` (the rows), `tree` (their files), `cache` (what outlasts a run), `jobs` (one
row's key and command), `schedule` (the queue and the budget), `report` and `__main__`.

A pass is reused only under the same key. To keep keys honest, a check runs in a folder that has no
other file of the checkout than its inputs, so an input that its row omits makes it fail.
"""
