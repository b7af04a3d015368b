"""The drill: a seed breaks a site, and the operator only runs what the verdict prints.

ROOST_DRILL_SEEDS selects the seeds, as in `1000+50`.
"""

from __future__ import annotations

import os
from pathlib import Path
from random import Random

import pytest

from recovery import breaks
from recovery.site import new_site

FIRST, _, COUNT = os.environ.get("ROOST_DRILL_SEEDS", "1").partition("+")


@pytest.mark.parametrize("seed", range(int(FIRST), int(FIRST) + int(COUNT or 1)))
def test_following_the_verdict_loses_nothing_unannounced(seed: int, tmp_path: Path) -> None:
    rng = Random(seed)  # noqa: S311
    chosen = breaks.choose(rng)
    with new_site(tmp_path) as site:
        # Without backups, corrupt stores may be all that is left.
        if {breaks.one_corrupt, breaks.two_corrupt} & set(chosen) or rng.random() < 0.7:
            # A development build takes minutes to encrypt what fills a disk.
            site.schedule_backups(encrypts=breaks.no_space not in chosen)
        breaks.strike(site, chosen, rng)
        # The only survivor may still be off.
        if len(site.survivors()) > 1 or rng.random() < 0.7:
            site.start()
        node = site.follow(rng.choice(site.survivors()))
        site.chat(at=node)
        missing = site.assert_history(node)
        names = " and ".join(it.__name__ for it in chosen)
        print(f"seed {seed}: {names}; {missing} of {len(site.sent)} messages announced as lost")
