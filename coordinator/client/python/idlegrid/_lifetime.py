"""Decides whether a job without a name expires after a day. Even an ended job takes a place in the grid until it expires."""

# A job with a longer timeout, or with calls that have taken longer, may need more than a day.
LONG_TIMEOUT_SECONDS = 6 * 3600
LONG_CALL_SECONDS = 3600
# After so many short rounds in a row, the executor runs a loop, and a long timeout is probably just a precaution.
LOOP_ROUNDS = 20
SHORT_ROUND_SECONDS = 600


class Lifetime:
    """A round begins when an idle executor gets calls. Its times are those of a monotonic clock."""

    def __init__(self, timeout: float | None) -> None:
        """timeout is None unless the user has set it."""
        self.has_expired_job = False
        self._timeout = timeout
        self._round_began: float | None = None
        self._short_rounds = 0

    def is_short(self, now: float, call_seconds: float) -> bool:
        """Decide for a job that is about to be submitted. call_seconds is the longest estimate for its calls, or 0."""
        if self._timeout is None:
            return not self.has_expired_job and call_seconds <= LONG_CALL_SECONDS
        return self._timeout <= LONG_TIMEOUT_SECONDS or self._short_rounds >= LOOP_ROUNDS and self._is_round_short(now)

    def begin_round(self, now: float) -> None:
        self._short_rounds = self._short_rounds + 1 if self._is_round_short(now) else 0
        self._round_began = now

    def _is_round_short(self, now: float) -> bool:
        return not self.has_expired_job and self._round_began is not None and now - self._round_began <= SHORT_ROUND_SECONDS
