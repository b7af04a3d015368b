"""A hub behind nginx, and sites that reach it over links of 64 kbit/s and 600 ms."""

from __future__ import annotations

import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from harness.disks import scratch
from harness.nodes import Node, until
from harness.wire import Json
from launcher import HOST, Relay, free_port

BYTES_PER_S, DELAY_S = 8_000, 0.3
#: Debian's defaults, such as its limits for bodies and for waiting, apart from HTTP/2.
NGINX = """daemon off; master_process off; pid nginx.pid; error_log nginx.log;
events {{}}
http {{
    access_log off;
    client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi;
    uwsgi_temp_path uwsgi; scgi_temp_path scgi;
    server {{
        listen {address} ssl http2;
        ssl_protocols TLSv1.2 TLSv1.3;
        ssl_certificate proxy.pem;
        ssl_certificate_key proxy.key;
        location / {{ proxy_pass http://{hub}; }}
    }}
}}
"""


class Site(Node):
    """A site of one node, with its link."""

    def __init__(self, hub: Hub, name: str) -> None:
        authority = f"--webhook-authorities={hub.folder / 'proxy.pem'}"
        super().__init__(hub.binary, hub.folder / name, authority)
        self.hub, self.name = hub, name
        self.link = Relay([hub.proxy], delay_s=[DELAY_S] * 2, bytes_per_s=BYTES_PER_S, window=8)

    def join(self, people: list[str]) -> None:
        """Joins by the manual's three commands, and waits for its copies."""
        url = f"https://{self.link.addresses[0]}"
        invitation = self.hub.run("site", "invite", self.name, "--url", url).strip()
        self.hub.run("site", "add", self.name, *people)
        self.run("site", "join", invitation)
        until("it has its people", lambda: self.own()["people"])
        until("it is filled", lambda: self.own()["incoming"] == 0)

    def own(self) -> Json:
        """Its own view of its link."""
        return dict(self.api.call("GET", "/v1/sites")["sites"][0])


class Hub(Node):
    """A hub of one node."""

    def __init__(self, binary: Path, folder: Path, stack: ExitStack) -> None:
        super().__init__(binary, folder / "hub")
        self.folder, self._stack = folder, stack
        self.proxy = f"{HOST}:{free_port()}"

    def start_proxy(self) -> None:
        """Starts nginx, with a certificate that is not the cluster's."""
        key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
        names = ["-subj", "/CN=proxy", "-addext", f"subjectAltName=IP:{HOST}"]
        files = [
            "-addext",
            "basicConstraints=CA:FALSE",
            "-keyout",
            "proxy.key",
            "-out",
            "proxy.pem",
        ]
        command = ["openssl", "req", "-x509", *key, *names, *files]
        subprocess.run(command, cwd=self.folder, check=True, capture_output=True)
        (self.folder / "nginx.conf").write_text(NGINX.format(address=self.proxy, hub=self.address))
        command = ["nginx", "-p", str(self.folder), "-c", "nginx.conf", "-e", "stderr"]
        nginx = subprocess.Popen(command)
        self._stack.enter_context(nginx)
        self._stack.callback(nginx.kill)

        def is_listening() -> bool:
            with suppress(OSError), socket.create_connection((HOST, int(self.proxy.split(":")[1]))):
                return True
            return False

        until("nginx listens", is_listening)

    def new_site(self, name: str) -> Site:
        """Starts an empty cluster, which has not joined yet."""
        site = Site(self, name)
        self._stack.callback(site.kill)
        return site.serve()

    def create_group(self, members: list[str]) -> str:
        """The ID of a new group. Its members are created too."""
        group = {"kind": "group", "members": members[:1_000]}
        conversation = str(self.api.call("POST", "/v1/conversations", group)["conversation"])
        for start in range(1_000, len(members), 1_000):
            more = {"members": members[start : start + 1_000]}
            self.api.call("POST", f"/v1/conversations/{conversation}/members", more)
        return conversation

    def is_settled(self) -> bool:
        """Whether each site has said that it has everything, and nothing to send."""
        sites = self.api.call("GET", "/v1/sites")["sites"]
        return all(site["incoming"] == site["unsent"] == 0 for site in sites)


@contextmanager
def new_hub(binary: Path) -> Iterator[Hub]:
    """A running hub in a temporary folder. Its sites end with it."""
    with scratch() as folder, ExitStack() as stack:
        hub = Hub(binary, folder, stack)
        stack.callback(hub.kill)
        hub.serve().start_proxy()
        yield hub
