"""Installs the program and each SDK from a release's files, and sends a message with each.

`package/release` runs this, and has `package/check` do the same for the Debian package.
"""

import argparse
import os
import subprocess
import tempfile
from pathlib import Path

from launcher import Node, request

#: Shell scripts that run in an empty folder. In each, Ann sends "hello" to Bob.
INSTALLS = {
    "program": '"$PROGRAM" send --as ann --to bob hello --data "$DATA"',
    "javascript": """
        npm install --silent --prefix . "$FILES/roost-im-$VERSION.tgz"
        node --input-type=module --eval "
            import { Roost } from 'roost-im'
            const roost = new Roost({ nodes: ['$ADDRESS'], token: '$TOKEN' })
            await roost.send({ to: 'bob', body: 'hello' })
            await roost.close()"
    """,
    "python": """
        python3 -m venv venv
        venv/bin/pip install --quiet --disable-pip-version-check "$FILES/roost_im-$VERSION"-*.whl
        backend="roost_im.Backend('$ADDRESS', token='$BACKEND_TOKEN')"
        venv/bin/python -c "import roost_im; $backend.send('hello', sender='ann', to='bob')"
    """,
    "kotlin": """
        cp "$FILES/roost-$VERSION.jar" "$CHECKOUT/sdk/kotlin/examples/Hello.kt" .
        cp "$KOTLIN_HOME"/lib/{kotlin-stdlib,kotlinx-coroutines-core-jvm}.jar .
        cp /usr/share/java/{okhttp,okio,com.android.json,sqlite-jdbc}.jar .
        classes=$(printf '%s:' *.jar).
        "$KOTLIN_HOME/bin/kotlinc" -cp "$classes" Hello.kt
        java -Djava.library.path="$(echo /usr/lib/*/jni)" -cp "$classes" HelloKt "$ADDRESS" "$TOKEN"
    """,
    "dart": """
        tar -xf "$FILES/roost-dart-$VERSION.tar.gz"
        cp roost_im/example/hello.dart .
        echo '{name: a, environment: {sdk: ^3.0.0}, dependencies: {roost_im: {path: roost_im}}}' \\
            >pubspec.yaml
        dart --suppress-analytics pub get --offline
        dart --suppress-analytics run hello.dart "$ADDRESS" "$TOKEN"
    """,
    "swift": """
        tar -xf "$FILES/roost-swift-$VERSION.tar.gz"
        roost/sdk/swift/compile
        roost/sdk/swift/toolchain launch roost/.build/current/Hello "$ADDRESS" "$TOKEN"
    """,
}


def shell(script: str, folder: Path, variables: dict[str, str]) -> None:
    """Runs a script in a new folder."""
    folder.mkdir()
    command = ["bash", "-euc", script]
    subprocess.run(command, cwd=folder, env=os.environ | variables, check=True, timeout=1_200)


def main() -> None:
    """Runs the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("files", type=Path)
    parser.add_argument("version")
    options = parser.parse_args()
    variables = {"FILES": str(options.files.resolve()), "VERSION": options.version}
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        unpack = """
            (cd "$FILES" && sha256sum --check SHA256SUMS)
            tar -xf "$FILES/roost-$VERSION"-*-linux.tar.gz --strip-components 1
            ./roost --version | grep -F "roost $VERSION"
        """
        shell(unpack, folder / "server", variables)
        node = Node(folder / "server/roost", folder / "data")
        node.start()
        node.wait()
        variables |= {
            "CHECKOUT": str(Path(__file__).resolve().parents[1]),
            "PROGRAM": str(node.binary),
            "DATA": str(node.data),
            "ADDRESS": node.address,
            "TOKEN": node.token("ann"),
            "BACKEND_TOKEN": node.token("shop", "--backend"),
        }
        for count, (package, script) in enumerate(INSTALLS.items(), 1):
            shell(script, folder / package, variables)
            token = variables["BACKEND_TOKEN"]
            _, queue = request(node.address, "GET", "/v1/users/bob/queue", token=token)
            assert queue.count(b'"hello"') == count, f"{package} sent nothing: {queue!r}"
            print(f"{package}: installed, and its message arrived", flush=True)
        node.stop()


if __name__ == "__main__":
    main()
