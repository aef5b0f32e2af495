"""Spaces out submissions, so that calls share jobs and the coordinator's limits are not reached."""

from collections import deque

# Calls wait this long for others, and at most MAX_GATHER_SECONDS while more keep arriving.
GATHER_SECONDS = 0.05
MAX_GATHER_SECONDS = 1.0
# A submitter may have 100 live jobs, in all processes together.
MAX_LIVE_JOBS = 32
# Each job of the last day lengthens the pause by this much. That allows about 350 jobs in ten minutes, and 4,200 in a day, for
# which even finished jobs count against a submitter's limit of 5,000.
PAUSE_PER_JOB = 0.01
DAY = 86400.0
MAX_RETRY_SECONDS = 60.0


class Pacer:
    """Its times are those of a monotonic clock. history, the times of recent jobs, may be shared between executors."""

    def __init__(self, history: deque[float]) -> None:
        self._history = history
        self._first_call: float | None = None
        self._last_call = self._last_job = self._retry_at = -DAY
        self._retry_seconds = 0.0

    def calls_arrived(self, now: float) -> None:
        self._first_call, self._last_call = now if self._first_call is None else self._first_call, now

    def next_job_at(self, now: float, live_jobs: int) -> float:
        if live_jobs >= MAX_LIVE_JOBS:
            return now + DAY
        gathered = -DAY if self._first_call is None else min(self._last_call + GATHER_SECONDS, self._first_call + MAX_GATHER_SECONDS)
        recent = sum(now - time < DAY for time in list(self._history))
        pause = max(recent * PAUSE_PER_JOB, GATHER_SECONDS * live_jobs**2)
        return max(gathered, self._last_job + pause, self._retry_at)

    def submitted(self, now: float) -> None:
        self._first_call, self._last_job = None, now

    def admitted(self, now: float) -> None:
        self._history.append(now)
        self._retry_seconds = 0.0

    def refused(self, now: float) -> None:
        self._retry_seconds = min(max(1.0, 2 * self._retry_seconds), MAX_RETRY_SECONDS)
        self._retry_at = now + self._retry_seconds
