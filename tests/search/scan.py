"""A reference implementation of quoted search: the rules of docs/search.md, without an index.

A text is normalized to its tokens separated by spaces, so that a term is a substring. The rules
cover the scripts and emoji of the corpora; the `search` crate's tests cover the rest of Unicode.
"""

from __future__ import annotations

import functools
import re
import unicodedata
from collections.abc import Iterable
from dataclasses import dataclass
from random import Random

from harness.wire import Api, Json, Refused

#: Han, kana and Hangul.
UNSPACED = "\u3005\u3007\u3041-\u3096\u30a1-\u30fa\u30fc\u3400-\u9fff\uac00-\ud7a3"
EMOJI = "©®™☀-☄☎-☒❣❤\U0001f300-\U0001f64f\U0001f680-\U0001f6c5"
RUN = re.compile(f"[{UNSPACED}]+")
#: As in C# and C++.
LETTER_WITH_SYMBOL = r"[a-z](?:#|\+\+)(?![a-z])"
TOKEN = re.compile(f"[{UNSPACED}]+|[{EMOJI}]|{LETTER_WITH_SYMBOL}|[^\\W_{UNSPACED}]+")
LETTER_FOLDS = dict(zip("ßæœøđħıłςё", ["ss", "ae", "oe", *"odhilσе"], strict=True))  # noqa: RUF001

KINDS = (
    "word",
    "two words",
    "phrase",
    "prefix",
    "1 character",
    "2 characters",
    "3 to 6 characters",
)


@functools.cache
def fold(character: str) -> str:
    """A character without case, width and accents; empty if it is ignored."""
    category = unicodedata.category(character)
    if character == "\u200b":
        return character
    if category in ("Cf", "Mn") or re.match("[\u0640\U0001f3fb-\U0001f3ff]", character):
        return ""
    if re.match(f"[{EMOJI}]", character):
        return character
    lower = unicodedata.normalize("NFKC", character).lower()
    if unicodedata.name(lower[0], "").startswith(("LATIN", "GREEK")):
        lower = unicodedata.normalize("NFD", lower)
    return "".join(
        LETTER_FOLDS.get(char, char) for char in lower if not unicodedata.combining(char)
    )


@functools.cache
def normalized(text: str) -> str:
    """A text's words, emoji and runs of unspaced characters, each between spaces."""
    folded = text.lower() if text.isascii() else "".join(map(fold, text))
    # A zero-width space ends a word, but no run.
    folded = re.sub(f"(?<=[{UNSPACED}])\u200b+", "", folded)
    return f" {' '.join(TOKEN.findall(folded))} "


def needle(term: str) -> str:
    """The substring of a normalized text that matches a term. Unspaced runs match anywhere."""
    found = normalized(term)
    start = 1 if RUN.match(found[1]) else 0
    return found[start : -1 if term.endswith("*") or RUN.match(found[-2]) else None]


def unquoted(terms: Iterable[str]) -> str:
    """The query with these terms."""
    return " ".join(f'"{term}"' if " " in term else term for term in terms)


def quoted(terms: Iterable[str]) -> str:
    """The query with each term quoted, which excludes other forms, separators and spellings."""
    return " ".join(f'"{term}"' for term in terms)


def random_terms(text: str, kind: str, rng: Random) -> list[str]:
    """Random query terms of this kind from a text; empty if the text has none."""
    words, runs = re.findall("[A-Za-z0-9]+", text), RUN.findall(text)
    if kind in KINDS[4:]:
        length = rng.randint(3, 6) if kind == "3 to 6 characters" else int(kind[0])
        candidates = [run[at : at + length] for run in runs for at in range(len(run) - length + 1)]
    elif kind == "two words":
        return rng.sample(words, 2) if len(words) > 1 else []
    elif kind == "phrase":
        candidates = [" ".join(words[at : at + rng.randint(2, 3)]) for at in range(len(words) - 1)]
    elif kind == "prefix":
        candidates = [word[: rng.randint(3, 5)] + "*" for word in words if word[:4].isalpha()]
        candidates = [prefix for prefix in candidates if len(prefix) > 3]
    elif kind == "word":
        candidates = words
    else:
        # Whatever stands between spaces: punctuation, emoji, several scripts.
        candidates = [fragment[:20] for fragment in re.split(r'[\s"“”«»「」*\uff02\u201f]', text)]
        candidates = [fragment for fragment in candidates if normalized(fragment).strip()]
    return [rng.choice(candidates)] if candidates else []


def texts(message: Json) -> list[str]:
    """A message's body, or nothing if that is not text; and then its files' names."""
    is_text = (message.get("content_type") or "text/").startswith("text/")
    body = message.get("body", "") if is_text else ""
    return [body, *(file["name"] for file in message.get("files", ()))]


@dataclass(frozen=True, slots=True)
class Row:
    """A message as `history` shows it."""

    conversation: str
    message: Json
    normalized: str

    @property
    def sort_key(self) -> tuple[int, str, int]:
        """The sort key. Results are in descending order."""
        return self.message["at_ms"], self.conversation, self.message["seq"]


def read_history(api: Api, user: str | None, only: str | None = None) -> list[Row]:
    """All that a user or a backend can read, or one conversation of it, the newest first."""
    try:
        rows = [
            Row(conversation, message, "|".join(map(normalized, texts(message))))
            for conversation in ([only] if only else api.conversations(user))
            for message in api.history(conversation, user)
        ]
    except Refused as error:
        if only and error.code in ("not_found", "not_a_member"):
            return []
        raise
    return sorted(rows, key=lambda row: row.sort_key, reverse=True)


def scan(rows: list[Row], terms: list[str], request: Json) -> list[Row]:
    """The rows that have all terms and pass the request's filters."""
    for query in map(needle, terms):
        rows = [row for row in rows if query in row.normalized]
    return [
        row
        for row in rows
        if request.get("conversation") in (None, row.conversation)
        and request.get("sender") in (None, row.message["sender"])
        and request.get("from_ms", 0) <= row.message["at_ms"] <= request.get("to_ms", 2**63)
    ]


def check_highlights(hit: Json, terms: list[str]) -> None:
    """Each term is highlighted, each highlight has a term, and no term is left outside."""
    ranges = {file["index"] + 1: file["ranges"] for file in hit.get("files", ())}
    inside, outside = [], []
    for number, text in enumerate(texts(hit["message"])):
        encoded = text.encode()
        edges = [edge for pair in (ranges | {0: hit["ranges"]}).get(number, ()) for edge in pair]
        assert edges == sorted(set(edges)), hit
        bounds = zip([0, *edges], [*edges, len(encoded)], strict=True)
        fragments = [normalized(encoded[start:end].decode()) for start, end in bounds]
        inside += fragments[1::2]
        # A text has at most 100 highlights.
        outside += fragments[::2] if len(edges) < 200 else []
    needles = list(map(needle, terms))
    assert all(any(pattern in fragment for fragment in inside) for pattern in needles), (terms, hit)
    assert all(any(pattern in fragment for pattern in needles) for fragment in inside), (terms, hit)
    assert not any(pattern in fragment for pattern in needles for fragment in outside), (terms, hit)
