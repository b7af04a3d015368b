"""A real Kubernetes control plane on loopback: etcd, the API server and its controllers."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from platforms.support import eventually, run, start, succeeds

NAMESPACE = "chat"
CONTROLLERS = "statefulset,disruption,serviceaccount,pvc-protection"


class ControlPlane:
    """A control plane on fixed ports. It needs its own network namespace, and exits with it."""

    def __init__(self, work: Path) -> None:
        key, tokens, config = work / "accounts.key", work / "tokens.csv", work / "kubeconfig"
        run("openssl", "genrsa", "-out", key, "2048")
        tokens.write_text("check,admin,admin,system:masters\n")
        self.command = ("kubectl", f"--kubeconfig={config}", f"--cache-dir={work / 'cache'}")
        start(work / "etcd.log", "etcd", f"--data-dir={work / 'etcd'}")
        start(
            work / "kube-apiserver.log",
            "kube-apiserver",
            "--etcd-servers=http://127.0.0.1:2379",
            "--bind-address=127.0.0.1",
            "--advertise-address=10.78.0.1",
            "--service-cluster-ip-range=10.79.0.0/24",
            "--service-account-issuer=https://127.0.0.1:6443",
            f"--service-account-key-file={key}",
            f"--service-account-signing-key-file={key}",
            f"--cert-dir={work / 'certificates'}",
            f"--token-auth-file={tokens}",
        )
        server = ("--server=https://127.0.0.1:6443", "--insecure-skip-tls-verify")
        self.kubectl("config", "set-cluster", "check", *server)
        self.kubectl("config", "set-credentials", "check", "--token=check")
        context = ("--cluster=check", "--user=check", f"--namespace={NAMESPACE}")
        self.kubectl("config", "set-context", "check", *context)
        self.kubectl("config", "use-context", "check")
        eventually("the API server is ready", lambda: self.accepts("get", "--raw", "/readyz"))
        start(
            work / "kube-controller-manager.log",
            "kube-controller-manager",
            f"--kubeconfig={config}",
            f"--controllers={CONTROLLERS}",
            "--leader-elect=false",
            "--secure-port=0",
        )
        self.kubectl("create", "namespace", NAMESPACE)
        # Pods that break the strictest Pod Security Standard are refused.
        policy = "pod-security.kubernetes.io/enforce=restricted"
        self.kubectl("label", "namespace", NAMESPACE, policy)

    def kubectl(self, *arguments: str | Path) -> str:
        """Runs kubectl, which must succeed."""
        return run(*self.command, *arguments)

    def accepts(self, *arguments: str | Path) -> bool:
        """Whether kubectl succeeds."""
        return succeeds(*self.command, *arguments)

    def get(self, kind: str, name: str) -> dict[str, Any] | None:
        """An object, if it exists."""
        text = self.kubectl("get", kind, name, "--ignore-not-found", "--output=json")
        return dict(json.loads(text)) if text else None
