"""Remembers the trial runs of functions, so that later rounds of the same function need none."""

import weakref
from collections.abc import Collection, Hashable, Mapping
from concurrent.futures import Future
from dataclasses import dataclass, field
from typing import Any

from ._calls import Call, Function

KEPT_REVIEWS = 3
# A steady stream of calls has no rounds, so its first round ends after this many trial runs.
MAX_FIRST_ROUND_TRIALS = 30


@dataclass(eq=False)
class Trials:
    """The trial runs of one version of a function's code, in one executor."""

    reviews: list[Mapping[str, object]] = field(default_factory=list)  # the requests with the first observations
    found: set[str] = field(default_factory=set)  # the files that any observation has named
    is_repeated: bool = False
    first_round: "weakref.WeakSet[Function]" = field(default_factory=weakref.WeakSet)
    _count: int = 0
    _last_call: "weakref.ref[Future[Any]] | None" = None  # of the first round

    def add_calls(self, calls: list[Call]) -> None:
        """Record a map or submit. The first round goes on while its last call is unfinished, as in a loop of submit calls."""
        last = self._last_call() if self._last_call else None
        is_continued = last is not None and not last.done() and self._count < MAX_FIRST_ROUND_TRIALS
        if calls and (is_continued or not self.reviews):
            self.first_round.add(calls[-1].function)
            self._last_call = weakref.ref(calls[-1].future)

    def add_review(self, request: Mapping[str, object], found: Collection[str]) -> None:
        self._count += 1
        self.found.update(found)
        self.reviews = [*self.reviews, request][:KEPT_REVIEWS]


_latest: dict[Hashable, tuple[int, Trials]] = {}  # of all executors, by the function's code


def new_trials(code: Hashable, inputs_hash: int) -> Trials:
    """Start an executor's record of a function.

    Many scripts create an executor for each round. So the previous executor's trial runs count if they had the same inputs and found
    nothing. Otherwise they are repeated, and a notebook's cell that runs again shows its warnings again.
    """
    previous_hash, previous = _latest.get(code, (inputs_hash, Trials()))
    trials = Trials(previous.reviews if previous_hash == inputs_hash and not previous.found else [])
    _latest[code] = inputs_hash, trials
    return trials
