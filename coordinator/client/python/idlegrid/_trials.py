"""Remembers the trial runs of functions, so that later rounds of the same function need none.

Only a function's first round gets trial runs, because they delay a round by seconds. That round is a map, or a loop of submit calls,
which counts as one round while its last call is unfinished, for up to 30 trial runs (MAX_FIRST_ROUND_TRIALS). Files that only later
rounds need can therefore go unnoticed.

A round does not count if all its observed calls raised exceptions, because those may not have reached their files. A function is
observed once more if a file that it looked for has appeared since (Unsent.need_trials). Each executor makes its own trial runs.
"""

import weakref
from collections.abc import Collection, Mapping
from concurrent.futures import Future
from dataclasses import dataclass, field
from typing import Any

from ._calls import Call, Function

KEPT_REVIEWS = 3
# A steady stream of calls has no rounds, so its first round ends after this many trial runs.
MAX_FIRST_ROUND_TRIALS = 30


@dataclass(eq=False)
class Trials:
    """The trial runs of one version of a function's code.

    Executors do not share them, because another executor's files, variables and arguments may lead the same code to other files.
    """

    reviews: list[Mapping[str, object]] = field(default_factory=list)  # the requests with the first observations
    found: set[str] = field(default_factory=set)  # the files that any observation has named
    is_repeated: bool = False
    first_round: "weakref.WeakSet[Function]" = field(default_factory=weakref.WeakSet)
    _count: int = 0
    _last_call: "weakref.ref[Future[Any]] | None" = None  # of the first round

    def add_calls(self, calls: list[Call]) -> None:
        """Record a map or submit. The first round continues while its last call is unfinished, as in a loop of submit calls."""
        last = self._last_call() if self._last_call else None
        is_continued = last is not None and not last.done() and self._count < MAX_FIRST_ROUND_TRIALS
        if calls and (is_continued or not self.reviews):
            self.first_round.add(calls[-1].function)
            self._last_call = weakref.ref(calls[-1].future)

    def add_review(self, request: Mapping[str, object], found: Collection[str]) -> None:
        self._count += 1
        self.found.update(found)
        if len(self.reviews) < KEPT_REVIEWS:
            self.reviews.append(request)
