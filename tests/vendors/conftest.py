"""Fixtures for the vendor tests, which share a cluster but not users, senders or mocks."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from loopback import Authority
from nodes import Cluster
from push import Apns, Fcm, Sender, WebPush
from wechat import Bridge, Follower


def pytest_addoption(parser: pytest.Parser) -> None:
    """Adds the playback test's options."""
    parser.addoption("--corpus", type=Path, help="a chat trace to play, such as kdconv.tsv.gz")
    parser.addoption("--kills", type=int, default=1, help="how often the playback kills the leader")
    parser.addoption("--seconds", type=float, default=0, help="the least time that it takes")


@pytest.fixture(scope="session")
def authority(tmp_path_factory: pytest.TempPathFactory) -> Authority:
    """The mocks' CA."""
    return Authority(tmp_path_factory.mktemp("authority"))


@pytest.fixture(scope="session")
def running(tmp_path_factory: pytest.TempPathFactory, authority: Authority) -> Iterator[Cluster]:
    """Three nodes."""
    with closing(Cluster(tmp_path_factory.mktemp("cluster"), authority)) as cluster:
        yield cluster


@pytest.fixture
def cluster(running: Cluster) -> Iterator[Cluster]:
    """The cluster, with all nodes running. Teardown checks that no secret has leaked."""
    running.start()
    yield running
    running.start()
    running.check_secrets()


@pytest.fixture
def unconfigured_bridge(cluster: Cluster) -> Iterator[Bridge]:
    """An official account that the cluster does not know yet."""
    with closing(Bridge(cluster)) as bridge:
        yield bridge
        cluster.start()


@pytest.fixture
def bridge(unconfigured_bridge: Bridge) -> Bridge:
    """A configured bridge."""
    response = unconfigured_bridge.set()
    assert (response.status, response.json().get("unchecked")) == (200, None), response
    return unconfigured_bridge


@pytest.fixture
def follower(bridge: Bridge) -> Follower:
    """A follower of the bridge's account who has not written yet."""
    return Follower(bridge)


@pytest.fixture
def web(cluster: Cluster) -> Iterator[WebPush]:
    """A Web Push mock whose sender is not configured yet."""
    with closing(WebPush(cluster)) as sender:
        yield sender
        cluster.start()


@pytest.fixture
def apns(cluster: Cluster) -> Iterator[Apns]:
    """An APNs mock whose sender is not configured yet."""
    with closing(Apns(cluster)) as sender:
        yield sender
        cluster.start()


@pytest.fixture
def fcm(cluster: Cluster) -> Iterator[Fcm]:
    """An FCM mock whose sender is not configured yet."""
    with closing(Fcm(cluster)) as sender:
        yield sender
        cluster.start()


@pytest.fixture
def senders(web: WebPush, apns: Apns, fcm: Fcm) -> list[Sender]:
    """All three senders, configured. Testing them together shares the notification delay."""
    for sender in (web, apns, fcm):
        response = sender.set()
        assert (response.status, response.json().get("unchecked")) == (200, None), response
    return [web, apns, fcm]
