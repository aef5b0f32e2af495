"""The package's exceptions."""


class GridError(Exception):
    """The grid cannot do what was asked. kind classifies the cause, such as "invalid", "denied" or "unavailable"."""

    def __init__(self, message: str, kind: str = "invalid") -> None:
        super().__init__(message)
        self.kind = kind


class CallFailedError(GridError):
    """A call ended without a result or an exception, for example because it crashed or exceeded its memory or time."""


class RemoteTraceback(Exception):
    """The cause of a remote exception. Its message is the traceback on the PC."""
