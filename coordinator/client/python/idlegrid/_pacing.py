"""Spaces out submissions, so that calls share jobs and the coordinator's limits are not reached."""

import math

# Calls wait this long for others, and at most MAX_GATHER_SECONDS while more keep arriving.
GATHER_SECONDS = 0.05
MAX_GATHER_SECONDS = 1.0
# A submitter may have 100 live jobs, in all processes together.
MAX_LIVE_JOBS = 32
# A job that is submitted ahead, while the PCs still have enough units, gathers calls for longer and leaves room for other jobs.
AHEAD_GATHER_FACTOR = 20
MAX_JOBS_AHEAD = 24
MAX_RETRY_SECONDS = 60.0


class Pacer:
    """Its times are those of a monotonic clock."""

    def __init__(self) -> None:
        self._first_call: float | None = None
        self._last_call = self._last_job = self._retry_at = -math.inf
        self._retry_seconds = 0.0

    def calls_arrived(self, now: float) -> None:
        self._first_call, self._last_call = now if self._first_call is None else self._first_call, now

    def next_job_at(self, live_jobs: int, is_ahead: bool = False) -> float:
        if live_jobs >= (MAX_JOBS_AHEAD if is_ahead else MAX_LIVE_JOBS):
            return math.inf
        factor, gathered = AHEAD_GATHER_FACTOR if is_ahead else 1, -math.inf
        if self._first_call is not None:
            gathered = min(self._last_call + factor * GATHER_SECONDS, self._first_call + factor * MAX_GATHER_SECONDS)
        return max(gathered, self._last_job + GATHER_SECONDS * live_jobs**2, self._retry_at)

    def submitted(self, now: float) -> None:
        self._first_call, self._last_job = None, now

    def admitted(self) -> None:
        self._retry_seconds = 0.0

    def refused(self, now: float) -> None:
        self._retry_seconds = min(max(1.0, 2 * self._retry_seconds), MAX_RETRY_SECONDS)
        self._retry_at = now + self._retry_seconds
