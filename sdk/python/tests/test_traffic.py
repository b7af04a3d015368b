"""The timeout of a blocking call on a slow link."""

from __future__ import annotations

import asyncio

import pytest

from roost_im.traffic import Traffic


async def receive(*, whole_frames: bool) -> str:
    """A call with a timeout of two seconds, during which bytes arrive for three."""
    traffic = Traffic()

    async def call() -> str:
        for _ in range(30):
            traffic.arrived()
            if whole_frames:
                traffic.end_frame()
            await asyncio.sleep(0.1)
        return "page"

    return await traffic.within(call(), 2)


def test_the_time_that_a_frame_takes_to_arrive_does_not_count() -> None:
    assert asyncio.run(receive(whole_frames=False)) == "page"


def test_other_frames_do_not_keep_a_call_waiting() -> None:
    with pytest.raises(asyncio.TimeoutError):
        asyncio.run(receive(whole_frames=True))
