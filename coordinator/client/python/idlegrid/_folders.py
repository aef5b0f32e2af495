"""Asks gridctl which folders exist on the PCs without their files, so that calls can write into them."""

import os
import posixpath
import re
from collections.abc import Hashable, Set
from typing import NamedTuple

from ._attach import Listings, Outline
from ._files import Attachment, FileAccess, Place, folder_named
from ._notice import Notify, evidence
from ._scripts import Script
from ._server import Server

# The number of recent answers that are remembered.
MAX_ANSWERS = 1000
_WORD = re.compile(r"[\w.-]+")


class _Answer(NamedTuple):
    folders: tuple[Attachment, ...]
    listed: list[str]  # the absolute paths of the folders on which it depends
    outlines: dict[str, Outline]  # from before the request; it can be reused only if these cover the listed folders


class Folders:
    """Caches gridctl's answers, because a loop may submit thousands of similar calls. Any thread may call select."""

    def __init__(self, server: Server, notify: Notify, access: FileAccess, listings: Listings) -> None:
        self._server, self._notify, self._access, self._listings = server, notify, access, listings
        self._answers: dict[Hashable, _Answer] = {}
        self._words: set[str] = set()  # in the names of the listed folders' subfolders

    def select(self, place: Place, scripts: list[Script], values: Set[str]) -> tuple[Attachment, ...]:
        """Return the folders for some calls. values are the strings in their arguments and variables."""
        current, texts = os.getcwd(), frozenset(script.text for script in scripts if script.version)
        known = self._answers.get((current, texts, self._shapes(values)))
        outlines = {folder: self._listings.outline(folder) for folder in (known.listed if known else [current])}
        if known and known.outlines == outlines:
            return known.folders
        self._words.update(word for outline in outlines.values() for name in outline.subfolders for word in _WORD.findall(name))
        everything = "\n".join([*texts, *values])
        is_needed = place.start or any(name in everything for name in outlines[current].subfolders)
        folders, listed = self._ask(place, texts, values) if is_needed else ((), [current])
        if len(self._answers) >= MAX_ANSWERS:
            self._answers.clear()
        self._answers[current, texts, self._shapes(values)] = _Answer(folders, listed, outlines)
        return folders

    def _shapes(self, values: Set[str]) -> frozenset[str]:
        """Replace the words that cannot affect an answer, so that out/1.txt and out/2.txt share one.

        A word with "dir" stays, because it may be a command that creates a folder.
        """
        return frozenset(_WORD.sub(lambda word: word[0] if word[0] in self._words or "dir" in word[0] else "\0", value) for value in values)

    def _ask(self, place: Place, texts: Set[str], values: Set[str]) -> tuple[tuple[Attachment, ...], list[str]]:
        answer = self._server.ask_about("folders", place.described() | {"scripts": [{"text": text} for text in sorted(texts)], "values": sorted(values)})
        if answer["warning"]:
            self._notify(evidence("unknown", answer["warning"])._replace(topic="folders"))
        names = dict.fromkeys(filter(None, (self._allowed_part(place, name) for name in answer["folders"])))
        return tuple(map(folder_named, names)), [os.path.normpath(place.folder / name) for name in answer["listed"]]

    def _allowed_part(self, place: Place, name: str) -> str:
        """Cut a path before a link that leads out of the allowed folders."""
        while name and not self._access.locate(place.folder / name, hidden=True):
            name = posixpath.dirname(name)
        return name
