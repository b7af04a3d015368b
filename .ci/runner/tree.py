"""Reads the checkout once, and copies parts of it. Later edits do not affect a run."""

from __future__ import annotations

import fnmatch
import hashlib
import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Iterable
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path


def digest(*parts: str | bytes) -> str:
    """A hash of the parts and their boundaries."""
    total = hashlib.sha256()
    for part in parts:
        total.update(hashlib.sha256(os.fsencode(part)).digest())
    return total.hexdigest()[:32]


@dataclass(frozen=True)
class File:
    """A file's content, or a symbolic link's target."""

    content: bytes
    is_executable: bool
    is_link: bool

    @classmethod
    def read(cls, path: Path) -> File | None:
        """Returns `None` if there is no file."""
        if path.is_symlink():
            return cls(os.fsencode(path.readlink()), is_executable=False, is_link=True)
        if not path.is_file():
            return None
        return cls(path.read_bytes(), bool(path.stat().st_mode & 0o100), is_link=False)

    @cached_property
    def hash(self) -> str:
        """Covers the content and the kind."""
        return digest(self.content, f"{self.is_executable} {self.is_link}")


Files = dict[str, File]


def read_checkout(root: Path) -> Files:
    """All files that Git does not ignore, also uncommitted ones, and also in an archive."""
    with tempfile.TemporaryDirectory() as empty:
        git = ["git"]
        if not (root / ".git").exists():
            subprocess.run([*git, "init", "--quiet", "--bare", empty], check=True)
            git += ["--git-dir", empty, "--work-tree", "."]
        command = [*git, "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
        names = os.fsdecode(subprocess.check_output(command, cwd=root)).split("\0")
    return {name: file for name in sorted(names) if (file := File.read(root / name))}


def history(root: Path) -> Files:
    """A file that makes a copy a work tree of the checkout's repository, if there is one."""
    if not (root / ".git").exists():
        return {}
    command = ["git", "rev-parse", "--absolute-git-dir"]
    folder = subprocess.check_output(command, cwd=root)
    return {".git": File(b"gitdir: " + folder, is_executable=False, is_link=False)}


def matching(files: Files, patterns: Iterable[str]) -> Files:
    """The files that any pattern matches. `*` also matches `/`, and `folder/` is `folder/*`."""
    globs = [pattern + "*" * pattern.endswith("/") for pattern in patterns]
    expression = re.compile("|".join(map(fnmatch.translate, globs)) or "$^")
    return {name: file for name, file in files.items() if expression.match(name)}


def fingerprint(files: Files) -> str:
    """Changes if a file is changed, added, renamed or removed."""
    return digest(*(part for name in sorted(files) for part in (name, files[name].hash)))


def remove(path: Path) -> None:
    """Removes a file or folder, if it exists."""
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def write(files: Files, folder: Path, keep: str = "") -> None:
    """Makes `folder` hold exactly these files, and its entry `keep`.

    Only files that differ are written. So Cargo, which compares modification times, recompiles
    exactly what has changed, whichever checkout was here before.
    """
    folder.mkdir(parents=True, exist_ok=True)
    parents = {str(parent) for name in files for parent in Path(name).parents}
    pending = [folder]
    while pending:
        for path in pending.pop().iterdir():
            name = str(path.relative_to(folder))
            if name in parents and path.is_dir() and not path.is_symlink():
                pending.append(path)
            elif name != keep and (name not in files or File.read(path) != files[name]):
                remove(path)
    for name, file in files.items():
        path = folder / name
        if os.path.lexists(path):
            continue
        path.parent.mkdir(parents=True, exist_ok=True)
        if file.is_link:
            path.symlink_to(os.fsdecode(file.content))
        else:
            path.write_bytes(file.content)
            path.chmod(0o755 if file.is_executable else 0o644)
