"""Has gridctl sort the evidence that results differ from those of a run here into notes and risks, and match the accepted names."""

import functools
from collections.abc import Iterable
from typing import NamedTuple

from ._errors import RiskError
from ._notice import Notice, notice_of
from ._progress import Progress
from ._server import Event, Server, message_of


class Lack(NamedTuple):
    """Something that calls have here, but not on the PCs. gridctl words its remedy; see the request judge in SERVE.md."""

    name: str
    reason: str
    kind: str = ""
    topic: str = ""  # the name of this evidence, if that is not missing:NAME
    value: str = ""  # for the option that sends it, if that is not its name
    remedy: str = ""  # if it has no kind
    covers_password: bool = False


class Lacks(NamedTuple):
    lacks: tuple[Lack, ...]
    offered: tuple[str, ...]  # the files that send_folder=True would add


Evidence = Notice | Lacks


def evidence_of(lacks: Iterable[Lack], offered: tuple[str, ...]) -> list[Evidence]:
    return [Lacks(found, offered)] if (found := tuple(lacks)) else []


class Risks:
    """All methods are thread-safe."""

    def __init__(self, server: Server, progress: Progress, accepted: list[str], is_public: bool) -> None:
        self._server, self._progress, self.accepted, self._is_public = server, progress, accepted, is_public
        self._verdict = functools.lru_cache(self._ask)  # The calls of a loop repeat their evidence.

    def judge(self, evidence: Iterable[Evidence], consequence: str = "the calls were not sent") -> RiskError | None:
        """Show the notes among some evidence. Return the error about its risks, unless they are accepted."""
        distinct = tuple(dict.fromkeys(evidence))
        error = distinct and self._verdict(distinct, consequence)
        return RiskError(message_of(error), error["risks"]) if error else None

    def notify(self, *notices: Evidence) -> None:
        """Show notices about calls that are not sent yet. Raise RiskError if they have a risk that is not accepted."""
        plain = [notice for notice in notices if isinstance(notice, Notice) and not notice.name]
        for notice in plain:
            self._progress.note(notice)
        if error := self.judge(notice for notice in notices if notice not in plain):
            raise error

    def _ask(self, evidence: tuple[Evidence, ...], consequence: str) -> Event | None:
        entries = [item._asdict() | ({"lacks": [lack._asdict() for lack in item.lacks]} if isinstance(item, Lacks) else {}) for item in evidence]
        answer = self._server.ask_about("judge", {
            "evidence": entries, "public": self._is_public, "accept_risks": self.accepted, "consequence": consequence,
        })
        notes = [item for item in evidence if isinstance(item, Notice) and item.name in answer.get("notes", ())]
        for notice in (*notes, *map(notice_of, answer.get("notices", ()))):
            self._progress.note(notice)
        return answer.get("error")
