"""Tracks failed calls, so that a script which ignores its results still gets a warning."""

import contextlib
import traceback
from collections.abc import Iterable
from concurrent.futures import Future
from dataclasses import dataclass
from typing import Any

from ._errors import RiskError
from ._notice import Notice, warning
from ._windows import InterruptibleEvent, wait_steps

MAX_ERROR_LENGTH = 300


@dataclass(eq=False)
class Failures:
    """The failed calls of one map or submit. A map raises only one error, so reading one counts for all."""

    count: int = 0
    first: str = ""
    were_read: bool = False
    risk: RiskError | None = None  # the first; reading another kind of error does not count for it
    risk_was_read: bool = False


class _Waiters(list[Any]):
    """Lets Ctrl-C interrupt concurrent.futures.wait and as_completed. They add their waiter before anything can set its event."""

    def append(self, waiter: Any) -> None:
        if not isinstance(waiter.event, InterruptibleEvent):
            waiter.event = InterruptibleEvent()
        super().append(waiter)


class CallFuture(Future[Any]):
    """A future that records its failure, and whether the script has read it."""

    def __init__(self, function_name: str, failures: Failures) -> None:
        super().__init__()
        self._function_name, self.failures = function_name, failures
        self._waiters = _Waiters()

    def has_failed(self) -> bool:
        return self.done() and not self.cancelled() and super().exception() is not None

    def set_exception(self, exception: BaseException | None) -> None:
        super().set_exception(exception)
        if isinstance(exception, RiskError):
            self.failures.risk = self.failures.risk or exception
        self.failures.count += 1
        if exception is not None and not self.failures.first:
            # The indented lines of a SyntaxError come before its message.
            message = next(line for line in traceback.format_exception_only(type(exception), exception) if not line.startswith(" "))
            self.failures.first = f"{self._function_name}: {message.splitlines()[0][:MAX_ERROR_LENGTH]}"

    def exception(self, timeout: float | None = None) -> BaseException | None:
        for step in wait_steps(timeout):
            with contextlib.suppress(TimeoutError):
                if (error := super().exception(step)) is not None:
                    self.failures.were_read = True
                    self.failures.risk_was_read |= isinstance(error, RiskError)
                return error
        raise TimeoutError

    def result(self, timeout: float | None = None) -> Any:
        self.exception(timeout)
        try:
            return super().result()
        finally:
            del self  # The error's traceback would keep the future in a reference cycle.


def unread_warning(failures: Iterable[Failures]) -> Notice | None:
    """Return a warning about the failures that the script has not read, or None if there are none."""
    if not (unread := [entry for entry in failures if not entry.were_read]):
        return None
    count = sum(entry.count for entry in unread)
    calls = "1 call failed in" if count == 1 else f"{count} calls failed, the first in"
    return warning(f"{calls} {unread[0].first}",
                   "a call's error is raised only when you read its result, as with list(grid.map(...)) or future.result()")
