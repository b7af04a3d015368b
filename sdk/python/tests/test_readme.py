"""Runs the README's examples unchanged, except for the node's address."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

from cluster import Cluster, until

README = Path(__file__).parent.parent / "README.md"


def test_the_examples_of_the_readme_work_as_they_stand(cluster: Cluster, tmp_path: Path) -> None:
    text = README.read_text().replace("127.0.0.1:7070", cluster.addresses[0])
    examples = re.findall(r"```python\n(.*?)```", text, re.DOTALL)
    bot, streaming_bot, client, client_of_asyncio, backend, files, bot_with_files, search = examples

    def run(example: str, user: str) -> str:
        done = subprocess.run(
            [sys.executable, "-c", example],
            cwd=tmp_path,
            env=environment(user),
            capture_output=True,
            text=True,
            timeout=30,
            check=False,
        )
        assert done.returncode == 0, done.stderr
        return done.stdout

    def environment(user: str) -> dict[str, str]:
        return {
            **os.environ,
            "ROOST_TOKEN": cluster.token(user),
            "ROOST_BACKEND_TOKEN": cluster.token("shop", "--backend"),
        }

    bot_process = subprocess.Popen([sys.executable, "-c", bot], env=environment("echo"))
    try:
        output = run(client, "alice")
        assert output == "alice Are you there?\necho You said: Are you there?\n"
        assert run(client_of_asyncio, "bob") == "You said: And now?\n"
        assert "Member(user='alice', role='owner'" in run(backend, "alice")
        assert run(search, "erin") == "erin ['北京', 'Deploying']\n"
    finally:
        bot_process.terminate()
        bot_process.wait()

    bot_process = subprocess.Popen([sys.executable, "-c", streaming_bot], env=environment("loud"))
    try:
        chat = cluster.backend.send("one two", sender="dora", to="loud").conversation
        until("the reply", lambda: cluster.backend.history(chat).items[-1].text == "ONE TWO ")
    finally:
        bot_process.terminate()
        bot_process.wait()

    (tmp_path / "plan.txt").write_text("the plan")
    bot_process = subprocess.Popen([sys.executable, "-c", bot_with_files], env=environment("shout"))
    try:
        assert run(files, "carol") == "0 of 8\n8 of 8\n"
        assert (tmp_path / "reply.txt").read_text() == "THE PLAN"
    finally:
        bot_process.terminate()
        bot_process.wait()
