"""Has gridctl sort the evidence that results differ from those of a run here into notes and risks, and match the accepted names."""

import functools
from collections.abc import Iterable

from ._errors import RiskError
from ._notice import Notice
from ._progress import Progress
from ._server import Event, Server, message_of


class Risks:
    """All methods are thread-safe."""

    def __init__(self, server: Server, progress: Progress, accepted: list[str]) -> None:
        self._server, self._progress, self.accepted = server, progress, accepted
        self._verdict = functools.lru_cache(self._ask)  # The calls of a loop repeat their evidence.

    def judge(self, evidence: Iterable[Notice], consequence: str = "the calls were not sent") -> RiskError | None:
        """Show the notes among some evidence. Return the error about its risks, unless they are accepted."""
        distinct = tuple(dict.fromkeys(evidence))
        error = distinct and self._verdict(distinct, consequence)
        return RiskError(message_of(error), error["risks"]) if error else None

    def notify(self, *notices: Notice) -> None:
        """Show notices about calls that are not sent yet. Raise RiskError if they have a risk that is not accepted."""
        for notice in notices:
            if not notice.name:
                self._progress.note(notice)
        if error := self.judge(notice for notice in notices if notice.name):
            raise error

    def _ask(self, evidence: tuple[Notice, ...], consequence: str) -> Event | None:
        entries = [notice._asdict() for notice in evidence]
        answer = self._server.ask_about("judge", {"evidence": entries, "accept_risks": self.accepted, "consequence": consequence})
        for notice in evidence:
            if notice.name in answer.get("notes", ()):
                self._progress.note(notice)
        return answer.get("error")
