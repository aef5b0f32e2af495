"""Notices for the user, which Progress.note prints. Only this module reads the wording of gridctl's events."""

import re
from collections.abc import Callable, Mapping
from typing import Any, Literal, NamedTuple

Level = Literal["warning", "note", "hint", "progress", "info", "detail"]


class Notice(NamedTuple):
    level: Level
    text: str
    hint: str = ""  # each line is one hint
    topic: str = ""  # Only the first notice on a topic is shown.
    name: str = ""  # of evidence about results: a topic of jobs/notice/topics.go, with any subject

    def headline(self) -> str:
        return f"{self.level}: {self.text}" if self.level in ("warning", "note", "hint") else self.text

    def __str__(self) -> str:
        return "\nhint: ".join([self.headline(), *self.hint.splitlines()])


Notify = Callable[[Notice], None]


def warning(text: str, hint: str = "", topic: str = "") -> Notice:
    return Notice("warning", text, hint, topic)


def evidence(name: str, text: str, hint: str = "") -> Notice:
    """Describe a way in which results may differ from those of a run here. gridctl decides by the name whether it is a risk."""
    return Notice("note", text, hint, name=name)


def info(text: str, hint: str = "", topic: str = "") -> Notice:
    return Notice("info", text, hint, topic)


def notice_of(event: Mapping[str, Any]) -> Notice:
    name = event.get("name", "")
    return Notice("note" if name else event["level"], event["text"], event.get("hint", ""), event.get("topic", ""), name)


def namesake_in(event: Mapping[str, Any]) -> str:
    """Return the project whose conda package is other software according to a notice event, or "". The protocol fixes these words."""
    match = re.match(r"warning: the conda package for (\S+) is not a Python package", event["message"])
    return match[1] if match else ""
