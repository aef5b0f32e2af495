"""Finds the paths in the calls' code that depend on Windows's backslashes, or on its indifference to letter case."""

import functools
import glob
import itertools
import ntpath
import re
from collections.abc import Collection, Iterable, Iterator
from pathlib import Path

from ._attach import USE_SLASHES, Lack
from ._scripts import Script

# The number of local files with which one glob is compared.
MAX_MATCHES = 1000

_MATCH_CASE = "on Linux, letter case matters; spell it like the files, or pass the files as pathlib.Path arguments"
_PLACEHOLDER = re.compile(r"\{[^{}]*\}|%\d*[sd]")
_EXTENSION = re.compile(r"[^/]\.\w+$")
_JOIN_OR_SPLIT = re.compile(r"(split|partition|find|index)\('\\\\'|\+ '\\\\'|'\\\\'\.join|'\{\}\\\\\{\}'")
_WILDCARDS = {"**/": "(?:.*/)?", "*": "[^/\n]*", "?": "[^/\n]"}


def find_windows_paths(scripts: Iterable[Script], folder: Path, sent: Collection[str]) -> Iterator[Lack]:
    """Yield the strings that name a sent file or one in the folder, but only on Windows."""
    sent_lines = _lines(sent)
    has_data = any(not name.endswith(".py") for name in sent)
    for script in scripts:
        if has_data and _JOIN_OR_SPLIT.search(script.text):
            yield Lack("the backslash as a separator", f"in {script.name}", USE_SLASHES, topic="may-differ")
        for text in sorted(script.strings):
            if not (pattern := _as_glob(text)):
                continue
            local = () if pattern.startswith("*") else itertools.islice(glob.iglob(pattern, root_dir=folder), MAX_MATCHES)
            exact, any_case = _expressions(pattern)
            found = any_case.findall(sent_lines) + any_case.findall(_lines(local))
            if found and "\\" in text:
                yield Lack(f"the Windows path {text}", f"in {script.name}", USE_SLASHES, topic=f"missing:{pattern}")
            elif other := next((name for name in found if not exact.fullmatch(name)), None):
                yield Lack(f"the match of {text} with {other.strip('/')}", f"in {script.name}", _MATCH_CASE, topic=f"missing:{pattern}")


def _lines(names: Iterable[str]) -> str:
    return "".join(f"/{name}/\n" for name in names).replace("\\", "/")


def _as_glob(text: str) -> str:
    """Return a relative glob with slashes, or "" if text is more likely a label or a regular expression."""
    pattern = re.sub("/+", "/", _PLACEHOLDER.sub("*", text).replace("\\", "/"))
    if ntpath.splitdrive(text)[0] or re.search('[\0-\x1f<>:"|]', pattern) or pattern.count("*") > 6:
        return ""
    has_folder = re.match(r"(\./)?\w[^/*?]*/|\./\w", pattern)
    # A leading placeholder or separator follows a folder that is not known here.
    return re.sub(r"^[.*]?/|/$", "", pattern) if has_folder or _EXTENSION.search(pattern) else ""


@functools.lru_cache(maxsize=4096)
def _expressions(pattern: str) -> tuple[re.Pattern[str], re.Pattern[str]]:
    """Return expressions that find a glob at any depth in _lines, with and without regard to case."""
    source = "/" + re.sub(r"\[[^]/]+\]|\*\*/|.", _translate, pattern) + "/"
    return re.compile(source), re.compile(source, re.IGNORECASE)


def _translate(token: re.Match[str]) -> str:
    is_set = token[0].startswith("[") and len(token[0]) > 1
    return _WILDCARDS.get("?" if is_set else token[0], re.escape(token[0]))
