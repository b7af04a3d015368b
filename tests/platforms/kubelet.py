"""Stands in for the kubelet: runs a Pod object's command as a real process, as a container would.

A pod gets its own network namespace and address, a read-only root with nothing but the program and
its libraries, its volumes, its user and its environment. Cluster DNS is a shared hosts file.
"""

from __future__ import annotations

import base64
import itertools
import json
import os
import re
import subprocess
from pathlib import Path
from typing import Any

from platforms.control_plane import NAMESPACE, ControlPlane
from platforms.support import eventually, run, start, succeeds

#: What a dynamically linked program needs from this machine.
SYSTEM_FOLDERS = ("usr", "lib", "lib64", "dev", "proc")
UNITS = {"Mi": 1 << 20, "Gi": 1 << 30}


def environment(pod: dict[str, Any]) -> dict[str, str]:
    """The container's variables, with the downward API and $(NAME) references resolved."""
    container, metadata = pod["spec"]["containers"][0], pod["metadata"]
    fields = {f"metadata.{name}": metadata[name] for name in ("name", "namespace")}
    fields |= {f"metadata.labels['{name}']": value for name, value in metadata["labels"].items()}
    found: dict[str, str] = {}
    for variable in container["env"]:
        source = variable.get("valueFrom", {})
        if "fieldRef" in source:
            value = fields[source["fieldRef"]["fieldPath"]]
        elif "resourceFieldRef" in source:
            kind, resource = source["resourceFieldRef"]["resource"].split(".")
            quantity = container["resources"][kind][resource]
            value = str(int(quantity[:-2]) * UNITS[quantity[-2:]])
        else:
            value = re.sub(r"\$\((\w+)\)", lambda name: found[name[1]], variable["value"])
        found[variable["name"]] = value
    return found


class Pod:
    """A running pod."""

    def __init__(
        self, spec: dict[str, Any], address: str, exec_prefix: list[str], log: Path
    ) -> None:
        self.container = spec["containers"][0]
        self.address = address
        self.exec_prefix = exec_prefix
        self.process: subprocess.Popen[bytes] = start(log, *exec_prefix, *self.container["command"])

    def exec(self, *command: str) -> str:
        """Runs a command in the pod, like `kubectl exec`."""
        return run(*self.exec_prefix, *command)

    def is_ready(self) -> bool:
        """The readiness probe."""
        probe = self.container["readinessProbe"]
        url = f"http://{self.address}:{probe['httpGet']['port']}{probe['httpGet']['path']}"
        return succeeds("curl", "-f", "--noproxy", "*", "-m", str(probe["timeoutSeconds"]), url)

    def is_live(self) -> bool:
        """The liveness probe."""
        probe = self.container["livenessProbe"]
        limit = ("timeout", str(probe["timeoutSeconds"]))
        return succeeds(*limit, *self.exec_prefix, *probe["exec"]["command"])


class Kubelet:
    """A fake kubelet. It needs its own mount and network namespaces."""

    def __init__(self, cluster: ControlPlane, binary: Path, work: Path) -> None:
        self.cluster, self.binary, self.work = cluster, binary, work
        self.numbers = itertools.count(10)
        self.names: dict[str, str] = {}
        self.hosts = work / "hosts"
        self.hosts.touch()

    def volume(self, name: str) -> Path:
        """The folder behind a pod's current claim; a new claim has a new, empty one."""
        claim = eventually(f"{name} has a claim", lambda: self.cluster.get("pvc", f"data-{name}"))
        return self.work / f"volume-{claim['metadata']['uid']}"

    def start(self, name: str) -> Pod:
        """Runs the pod that the StatefulSet controller has made, at a new address."""
        pod = eventually(f"{name} exists", lambda: self.cluster.get("pod", name))
        spec, number = pod["spec"], next(self.numbers)
        address = self.connect(number, f"{spec['hostname']}.{spec['subdomain']}")
        root = self.make_root(number, name, spec)
        user = spec["securityContext"]
        exec_prefix = ["nsenter", f"--net=/run/netns/pod{number}", "env", "-i"]
        exec_prefix += [f"{key}={value}" for key, value in environment(pod).items()]
        exec_prefix += ["/usr/sbin/chroot", f"--userspec={user['runAsUser']}:{user['runAsGroup']}"]
        exec_prefix += [f"--groups={user['fsGroup']}", str(root)]
        return Pod(spec, address, exec_prefix, self.work / f"{name}.log")

    def report_ready(self, name: str) -> None:
        """Tells the API server that a pod runs and is ready."""
        status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
        patch = json.dumps({"status": status})
        self.cluster.kubectl("patch", "pod", name, "--subresource=status", f"--patch={patch}")

    def connect(self, number: int, host: str) -> str:
        """Makes a network namespace on the bridge, and publishes its address under a name."""
        namespace, address = f"pod{number}", f"10.78.0.{number}"
        for command in (
            f"ip netns add {namespace}",
            f"ip link add v{number} type veth peer name eth0 netns {namespace}",
            f"ip link set v{number} master pods up",
            f"ip -n {namespace} address add {address}/24 dev eth0",
            f"ip -n {namespace} link set eth0 up",
            f"ip -n {namespace} link set lo up",
        ):
            run(*command.split())
        self.names[host] = address
        lines = [f"{ip} {name} {name}.{NAMESPACE}.svc\n" for name, ip in self.names.items()]
        self.hosts.write_text("".join(lines))
        return address

    def make_root(self, number: int, name: str, spec: dict[str, Any]) -> Path:
        """The container's file system. Only root may write outside the data volume."""
        root, group = self.work / f"root-{number}", spec["securityContext"]["fsGroup"]
        (root / "etc").mkdir(parents=True)
        (root / "etc/nsswitch.conf").write_text("hosts: files\n")
        for source, path in ((self.binary, "roost"), (self.hosts, "etc/hosts")):
            (root / path).touch()
            run("mount", "--bind", "-o", "ro", source, root / path)
        for folder in (folder for folder in SYSTEM_FOLDERS if Path("/", folder).exists()):
            (root / folder).mkdir()
            run("mount", "--bind", "-o", "ro", f"/{folder}", root / folder)
        volumes = {volume["name"]: volume for volume in spec["volumes"]}
        for mount in spec["containers"][0]["volumeMounts"]:
            volume, target = volumes[mount["name"]], root / mount["mountPath"].lstrip("/")
            target.mkdir()
            if "secret" in volume:
                self.write_secret(volume["secret"], target, group)
                run("mount", "--bind", "-o", "ro", target, target)
            else:
                data = self.volume(name)
                (data / "lost+found").mkdir(parents=True, exist_ok=True)
                os.chown(data, 0, group)
                data.chmod(0o2775)
                run("mount", "--bind", data, target)
        return root

    def write_secret(self, volume: dict[str, Any], folder: Path, group: int) -> None:
        """Lays a Secret out as the kubelet does: root's files, behind symbolic links."""
        secret = self.cluster.get("secret", volume["secretName"])
        assert secret is not None
        (folder / "..data").mkdir()
        for name, content in secret["data"].items():
            file = folder / "..data" / name
            file.write_bytes(base64.b64decode(content))
            os.chown(file, 0, group)
            file.chmod(volume["defaultMode"])
            (folder / name).symlink_to(f"..data/{name}")
