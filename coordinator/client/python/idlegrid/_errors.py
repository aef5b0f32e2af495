"""The package's exceptions."""

from collections.abc import Callable, Iterable
from typing import Any


class GridError(Exception):
    """The grid cannot do what was asked. kind classifies the cause, such as "invalid", "denied" or "unavailable"."""

    def __init__(self, message: str, kind: str = "invalid") -> None:
        super().__init__(message)
        self.kind = kind


class CallFailedError(GridError):
    """A call ended without a result or an exception, for example because it crashed or exceeded its memory or time."""


class RiskError(GridError):
    """There is evidence that results differ from those of a run here. risks has the names that the option accept_risks takes."""

    def __init__(self, message: str, risks: Iterable[str] = (), result: Callable[[], Any] | None = None) -> None:
        super().__init__(message)
        self.risks, self._result = list(risks), result

    def result(self) -> Any:
        """Return the result that this error has replaced: that of a call, or the list of a pool's map."""
        if self._result is None:
            raise GridError(f"this error has replaced no result: {self}", "not_found")
        return self._result()

    def replacing(self, result: Callable[[], Any] | None) -> "RiskError":
        return RiskError(str(self), self.risks, result)


class RemoteTraceback(Exception):
    """The cause of a remote exception. Its message is the traceback on the PC."""
