"""Notes during a long wait whether the calls continue while this computer sleeps."""

import contextlib
import time
from collections import Counter
from collections.abc import Iterator

from ._jobs import Job
from ._notice import Notify, info

# A shorter wait gets no note.
NOTE_SECONDS = 20.0
# Calls after so long without any are new work, such as a notebook cell that is run again.
PAUSE_SECONDS = 10.0


class Feeders:
    """The loops in this process that have more calls than they have submitted. All methods are thread-safe."""

    def __init__(self) -> None:
        self._reasons: dict[object, str] = {}

    def add(self, owner: object, reason: str) -> None:
        self._reasons[owner] = reason

    def discard(self, owner: object) -> None:
        self._reasons.pop(owner, None)

    @contextlib.contextmanager
    def feeding(self, reason: str) -> Iterator[None]:
        self.add(owner := object(), reason)
        try:
            yield
        finally:
            self.discard(owner)

    def reason(self) -> str:
        """Describe one of the loops, or return "" if there is none."""
        return min(self._reasons.copy().values(), default="")


class SleepNotes:
    """Prints a note for new work, and when the last one no longer holds.

    New work has other functions, or follows a pause, so the rounds of a loop count as one.
    """

    def __init__(self, notify: Notify, has_worker_limit: bool) -> None:
        self._notify, self._has_worker_limit = notify, has_worker_limit
        self._busy_since: float | None = None
        self._idle_since = time.monotonic()
        self._pauses = 0
        self._work = ""  # identifies the work of the current wait, once that is long
        self._last = ("", False)  # the work of the last note, and whether the computer must stay on for it
        self._notes = 0
        self._warnings: Counter[str] = Counter()  # the notes to stay on, by work

    def update(self, jobs: list[Job], has_waiting_calls: bool, obstacle: str) -> None:
        """jobs are the open ones without a name. obstacle explains why not all calls can be submitted, or is empty."""
        now = time.monotonic()
        if not jobs and not has_waiting_calls:
            if self._busy_since is not None:
                self._busy_since, self._idle_since, self._work = None, now, ""
        elif self._busy_since is None:
            self._busy_since = now
            self._pauses += now - self._idle_since >= PAUSE_SECONDS
        elif now - self._busy_since >= NOTE_SECONDS:
            self._work = self._work or f"{self._pauses} {sorted({call.function.name for job in jobs for call in job.calls()})}"
            if reason := obstacle or max(map(_obstacle_in, jobs), default=""):
                self._note(True, f"this computer must stay on for all calls to run: {reason}")
            elif not has_waiting_calls and all(job.survives_sleep() for job in jobs):
                self._note(False, "the calls so far are all on the grid, and continue if this computer sleeps with the script still running")

    def _note(self, must_stay_on: bool, message: str) -> None:
        # In a loop, the last calls of every round are all on the grid. "Stay on" is therefore final once an obstacle has returned.
        recurs = self._has_worker_limit or self._warnings[self._work] > 1
        is_settled = recurs and self._last == (self._work, True)
        if self._last != (self._work, must_stay_on) and not is_settled:
            self._last, self._notes = (self._work, must_stay_on), self._notes + 1
            self._warnings[self._work] += must_stay_on
            self._notify(info(message, topic=f"sleep {self._notes}"))


def _obstacle_in(job: Job) -> str:
    if job.is_overdue and not job.survives_sleep():
        return "some calls wait in batches that take longer than expected"
    if job.is_unattended and job.is_unmeasured and job.has_batches():
        return "they are so many that they run in batches, and the rest of a slow batch is sent again from here"
    return ""
