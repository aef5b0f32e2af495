"""Divides waiting calls into units, according to the measured time of earlier ones."""

import math
from collections import Counter, deque
from dataclasses import dataclass, field

from ._calls import Call
from ._files import files_in

# The intended work of a unit, and the time after which a unit returns its first measurement.
UNIT_SECONDS = 30.0
PROBE_SECONDS = 2.0
# A job has at most this many units for each slot of the pool. The remaining calls wait for a better estimate.
MAX_WAVES = 4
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

    def record(self, durations: list[float]) -> None:
        """Update the estimate from one unit. Its first call counts only if there is no other, because it may import packages."""
        self.failed_units = 0
        measured = durations[1:] or durations
        mean = max(sum(measured) / len(measured), 1e-6)
        self.call_seconds = mean if self.call_seconds is None else (self.call_seconds + mean) / 2

    def wants_units(self, slots: int) -> bool:
        """Wait until all earlier units can have started. Agents alternate between jobs, which would leave one of those for last."""
        return bool(self.waiting) and self.running_units < slots + (self.call_seconds is not None)

    def take_units(self, slots: int, timeout: float, max_units: int = MAX_JOB_UNITS) -> list[Unit]:
        """Remove the calls for the next job. slots is the number of units that the pool can run at once."""
        count = len(self.waiting)
        if self.call_seconds is None:
            width, waves, time_limit = slots - self.running_units, 1, PROBE_SECONDS
            size = math.ceil(count / width)
        else:
            longest = max(1, int(min(UNIT_SECONDS, timeout / 4) / self.call_seconds))
            width, waves = slots, math.ceil(count / (longest * slots))
            size = math.ceil(count / (waves * slots))
            time_limit = max(PROBE_SECONDS, 2 * size * self.call_seconds)
        size = min(size, MAX_UNIT_CALLS)
        calls = [self.waiting.popleft() for _ in range(min(count, size * min(width * min(waves, MAX_WAVES), MAX_JOB_UNITS)))]
        call_bytes = _mean_own_bytes(calls)
        if size * call_bytes > MAX_UNIT_BYTES:
            size = max(1, MAX_UNIT_BYTES // call_bytes)
        kept = max(1, min(size * width * (1 if self.call_seconds is None else MAX_WAVES), MAX_JOB_BYTES // call_bytes))
        if any(call.alone for call in calls):
            kept = min(kept, MAX_JOB_UNITS)
        self.waiting.extendleft(reversed(calls[kept:]))
        return self._divide(calls[:kept], width, size, min(time_limit, timeout / 2), max_units)

    def take_all(self, timeout: float, max_units: int = MAX_JOB_UNITS) -> list[Unit]:
        """Remove all calls, for a job that has to finish without this process. Each gets its own unit if the job has room."""
        calls = list(self.waiting)
        self.waiting.clear()
        return self._divide(calls, max_units, len(calls), timeout / 2, max_units)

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
