"""The scheduler's jobs, and the rules for replacing a job whose calls are much longer or shorter than expected.

A job is replaced by cancelling it, which queues its unfinished calls again. That discards work, so it happens only to young jobs,
and to each call at most once for being too long and once for being too short.
Ages are measured on the wall clock, because a job keeps running while this computer sleeps. A job is submitted while the earlier units
of its functions still fill the slots, so its age counts from the latest time at which those should end.

A job is overdue 20 s after its units should have ended (OVERDUE_SECONDS), and is young for five minutes (MAX_REPLACED_AGE_SECONDS).

A job of measured, short calls is short-lived: it expires after a day instead of the default 21. Such jobs have a limit of their own at
the coordinator, which lets a loop have many rounds. A call that is still unfinished after that day restarts in a new job. A job is not
short-lived if it is a named map's, if its calls are long or overdue, or if they are unmeasured, as in an executor's first round. Neither
is it with a stated timeout above six hours, which shows that the caller expects long calls (LONG_TIMEOUT_SECONDS in _scheduler.py).
"""

import functools
import math
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from ._calls import Call
from ._chunks import Backlog, Unit
from ._files import files_in
from ._jobfolder import Changes, UnitResults
from ._named import NamedMap
from ._risks import Evidence

# A job is overdue this long after its units should have ended.
OVERDUE_SECONDS = 20.0
MAX_REPLACED_AGE_SECONDS = 300.0
# Starting a unit costs about this much. Shorter units are regrouped if each slot still has more than REGROUP_WAVES of them to run.
TINY_UNIT_SECONDS = 1.0
REGROUP_WAVES = 16


class WaitingResult(NamedTuple):
    """A unit's result that is not delivered yet, because another unit may return a file that the code mentions."""

    results: UnitResults
    changes: Changes | None  # None if the unit's files are not needed.
    evidence: list[Evidence]
    find_unsettled: Callable[[], list[Evidence]]  # See Review.


@dataclass(eq=False)
class Job:
    name: str
    units: dict[int, Unit]  # those without a result, by number
    named: NamedMap | None = None
    folder: Path | None = None  # None if an earlier process submitted the job
    handle: str = ""
    state: str = ""  # when it was submitted or attached; empty before that
    closed_with: str = ""  # the request that ends the handle
    reason: str = ""  # why it waits
    is_held: bool = False
    has_cancelled_calls: bool = False
    has_risk: bool = False  # A named map's job then keeps its results.
    is_unattended: bool = True  # see _chunks.py
    is_unmeasured: bool = False  # The length of its calls was unknown at submission.
    is_short_lived: bool = False  # It expires after a day.
    is_overdue: bool = False
    waiting: dict[int, WaitingResult] = field(default_factory=dict)  # by unit number
    _starts_at: float = math.inf
    _expected_seconds: float = 0.0
    _measured_units: int = 0
    _longest_unit: float = 0.0

    def calls(self) -> Iterator[Call]:
        return (call for unit in self.units.values() for call in unit.calls)

    def futures(self) -> Iterator[Future[Any]]:
        return (call.future for call in self.calls())

    def has_all_results(self) -> bool:
        """Report whether every remaining unit has a waiting result, or only cancelled calls."""
        return len(self.waiting) == len(self.units) or self.has_cancelled_calls and all(
            number in self.waiting or all(call.future.done() for call in unit.calls) for number, unit in self.units.items())

    def mark_calls_overdue(self) -> None:
        for call in self.calls():
            call.was_overdue = True

    def has_overdue_calls(self) -> bool:
        return any(call.was_overdue for call in self.calls())

    def calls_with_changed_files(self) -> list[tuple[Call, Path]]:
        """Return the calls that can no longer be sent, each with one of its files that has changed."""
        changed = functools.cache(lambda attachments: next((a.path for a in files_in(attachments) if a.has_changed()), None))
        changed_for = functools.cache(lambda function: changed(function.attachments))
        return [(call, path) for call in self.calls() if (path := changed_for(call.function) or changed(call.arguments.attachments))]

    def backlogs(self) -> set[Backlog]:
        return {unit.backlog for unit in self.units.values()}

    def has_batches(self) -> bool:
        return any(len(unit.calls) > 1 for unit in self.units.values())

    def admitted(self, state: str, slots: int, live_jobs: Iterable["Job"]) -> None:
        backlogs = self.backlogs()
        earlier = (unit for job in live_jobs if job.state and not job.is_unattended for unit in job.units.values())
        wait = sum(unit.time_limit for unit in earlier if unit.backlog in backlogs) / slots
        self.state, self._starts_at = state, time.time() + wait
        limits = [unit.time_limit for unit in self.units.values()]
        self._expected_seconds = max([*limits, sum(limits) / slots])

    def record(self, durations: list[float]) -> None:
        self._measured_units += 1
        self._longest_unit = max(self._longest_unit, sum(durations))

    def survives_sleep(self) -> bool:
        """Report whether the grid can finish the job's calls, and keep their results, while this computer sleeps for days."""
        return bool(self.state) and not self.is_short_lived and (self.is_unattended or not self.has_batches())

    def is_late(self) -> bool:
        return not self.is_unattended and time.time() - self._starts_at > self._expected_seconds + OVERDUE_SECONDS

    def has_tiny_units(self, slots: int) -> bool:
        """Report whether calls were taken for long ones only because they had to wait, for example for their packages."""
        return (self.is_unattended and self.is_unmeasured and self._measured_units >= slots
                and self._longest_unit < TINY_UNIT_SECONDS and len(self.units) > REGROUP_WAVES * slots)

    def may_be_replaced(self) -> bool:
        """A replacement must not undo gridctl hold, and needs the calls' files again."""
        is_young = time.time() - self._starts_at < MAX_REPLACED_AGE_SECONDS
        return is_young and not self.is_held and not self.calls_with_changed_files()
