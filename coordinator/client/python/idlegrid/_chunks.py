"""Divides waiting calls into units, according to the measured time of earlier ones.

Short work is submitted a few waves at a time, in units that return early if the estimate was wrong. That needs this process.
Long work is unattended: all its calls are submitted, in units that finish while this computer sleeps.

An unattended unit starts no call after an hour (UNATTENDED_SECONDS) or half of the timeout, which bounds the work that a restart loses.
Only this process can submit the remaining calls of such a unit, or of one that has crashed, so they wait until the computer wakes.

A named map is one job, with a unit for each call. Above 10,000 calls (MAX_JOB_UNITS) they share units, which start no call after half of
the timeout. If the script has ended by then, the remaining calls wait until it runs again.
"""

import math
from collections import Counter, deque
from dataclasses import dataclass, field

from ._calls import Call
from ._files import files_in

# The intended work of a unit, and the time after which a unit returns its first measurement.
UNIT_SECONDS = 30.0
PROBE_SECONDS = 2.0
# A job of short work has at most this many units for each slot of the pool. The remaining calls wait for a better estimate.
MAX_WAVES = 4
LONG_CALL_SECONDS = 10.0
# Unattended units grow up to the first length so that the calls fit one job. The second is their time limit, which bounds the work
# that a restart loses.
MAX_UNIT_SECONDS = 600.0
UNATTENDED_SECONDS = 3600.0
# Overdue calls may be short ones on a busy grid, so they get a limited number of units: this many for each slot, which lasts a
# weekend if all reach their time limit. The minimum is for a grid whose PCs are not free yet.
OVERDUE_WAVES = 64
MIN_OVERDUE_UNITS = 1000
MAX_UNIT_CALLS = 20_000
MAX_JOB_UNITS = 10_000
# These bound the data that belongs to single calls.
MAX_UNIT_BYTES = 32 << 20
MAX_JOB_BYTES = 1 << 30


@dataclass(eq=False)
class Unit:
    backlog: "Backlog"
    calls: list[Call]
    time_limit: float  # No call starts later than this. The unit returns the others, so a wrong estimate costs little.


@dataclass(eq=False)
class Backlog:
    """The waiting calls of one function."""

    waiting: deque[Call] = field(default_factory=deque)
    running_units: int = 0
    failed_units: int = 0  # in a row
    call_seconds: float | None = None  # None until a unit has returned
    is_overdue: bool = False  # A job is overdue, and no unit has returned since.
    was_regrouped: bool = False  # since it was last empty; see Job.has_tiny_units

    def record(self, durations: list[float]) -> None:
        """Update the estimate from one unit. Its first call counts only if there is no other, because it may import packages."""
        self.failed_units, self.is_overdue = 0, False
        measured = durations[1:] or durations
        mean = max(sum(measured) / len(measured), 1e-6)
        self.call_seconds = mean if self.call_seconds is None else (self.call_seconds + mean) / 2

    def mark_overdue(self) -> None:
        self.call_seconds, self.is_overdue = None, True

    def is_long(self, slots: int) -> bool:
        """Report whether the calls are long, or too many for one more job of short work."""
        if self.call_seconds is None:
            return self.is_overdue
        units = self.running_units + len(self.waiting) * self.call_seconds / UNIT_SECONDS
        return self.call_seconds >= LONG_CALL_SECONDS or units > (MAX_WAVES + 1) * slots

    def wants_units(self, slots: int) -> bool:
        """Wait until all earlier units can have started. Agents alternate between jobs, which would leave one of those for last."""
        return bool(self.waiting) and self.running_units < slots + (self.call_seconds is not None)

    def take_units(self, slots: int, timeout: float, max_units: int = MAX_JOB_UNITS) -> list[Unit]:
        """Remove the calls for the next job. slots is the number of units that the pool can run at once."""
        count = len(self.waiting)
        if self.call_seconds is None:
            width, time_limit = slots - self.running_units, PROBE_SECONDS
            size = math.ceil(count / width)
        else:
            longest = max(1, int(min(UNIT_SECONDS, timeout / 4) / self.call_seconds))
            width, waves = slots, math.ceil(count / (longest * slots))
            size = math.ceil(count / (waves * slots))
            time_limit = max(PROBE_SECONDS, 2 * size * self.call_seconds)
        limit = width if self.call_seconds is None else width * MAX_WAVES
        return self._take(width, size, min(time_limit, timeout / 2), limit, max_units)

    def take_unattended(self, slots: int, timeout: float, max_units: int = MAX_JOB_UNITS) -> list[Unit]:
        """Remove as many calls as one job can hold."""
        count = len(self.waiting)
        if self.call_seconds is None:
            size = math.ceil(count / min(max(MIN_OVERDUE_UNITS, OVERDUE_WAVES * slots), MAX_JOB_UNITS))
        else:
            usual, largest = (max(1, int(min(seconds, timeout / 4) / self.call_seconds)) for seconds in (UNIT_SECONDS, MAX_UNIT_SECONDS))
            size = min(max(usual, math.ceil(count / MAX_JOB_UNITS)), largest)
        return self._take(slots, size, min(UNATTENDED_SECONDS, timeout / 2), MAX_JOB_UNITS, max_units)

    def take_all(self, timeout: float, max_units: int = MAX_JOB_UNITS) -> list[Unit]:
        """Remove all calls, for a named map. Each gets its own unit if the job has room."""
        calls = list(self.waiting)
        self.waiting.clear()
        return self._divide(calls, max_units, len(calls), timeout / 2, max_units)

    def _take(self, width: int, size: int, time_limit: float, batches: int, max_units: int) -> list[Unit]:
        """Remove up to so many batches of size calls, within the limits on bytes."""
        size = min(size, MAX_UNIT_CALLS)
        calls = [self.waiting.popleft() for _ in range(min(len(self.waiting), size * min(batches, MAX_JOB_UNITS)))]
        call_bytes = _mean_own_bytes(calls)
        if size * call_bytes > MAX_UNIT_BYTES:
            size = max(1, MAX_UNIT_BYTES // call_bytes)
        kept = max(1, min(size * batches, MAX_JOB_BYTES // call_bytes))
        if any(call.alone for call in calls):
            kept = min(kept, MAX_JOB_UNITS)
        self.waiting.extendleft(reversed(calls[kept:]))
        return self._divide(calls[:kept], width, size, time_limit, max_units)

    def _divide(self, calls: list[Call], width: int, size: int, time_limit: float, max_units: int) -> list[Unit]:
        groups = [[call] for call in calls if call.alone]
        calls = [call for call in calls if not call.alone]
        # Units that run at the same time take turns, because neighbouring calls tend to be equally slow.
        for start in range(0, len(calls), width * size):
            wave = calls[start:start + width * size]
            groups += [wave[i::width] for i in range(min(width, len(wave)))]
        self.waiting.extendleft(reversed([call for group in groups[max_units:] for call in group]))
        groups = groups[:max_units]
        self.running_units += len(groups)
        return [Unit(self, group, time_limit) for group in groups]


def _mean_own_bytes(calls: list[Call]) -> int:
    """Return the mean size of the data that only one call needs; at least 1."""
    uses = Counter(attachment for call in calls for attachment in set(call.arguments.attachments))
    users: Counter[tuple[str, int]] = Counter()
    for attachment, count in uses.items():
        users.update({(file.key, file.size): count for file in files_in([attachment])})
    total = sum(len(call.arguments.data) for call in calls) + sum(size for (_, size), n in users.items() if n == 1)
    return max(1, total // len(calls))
