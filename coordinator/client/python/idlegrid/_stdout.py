"""Prints the standard output of calls, which _runner_stdout.py has captured."""

import codecs
import io
import os
import sys
from typing import TextIO

from ._notice import Notify, evidence
from ._progress import Progress, printable
from ._runner_stdout import START_MARK, TextFormat
from ._windows import is_terminal

_PLAIN: TextFormat = ("utf-8", "surrogateescape", "\n")
# These encodings start with a byte order mark, which each unit would repeat, or exist only on Windows.
_LOCAL_ENCODINGS = ("utf-8-sig", "utf-16", "utf-32", "mbcs", "oem")


class Stdout:
    """The standard output at the time of one map or submit. Calls encode text in its format, so that their bytes need no conversion."""

    def __init__(self, progress: Progress, notify: Notify) -> None:
        self._progress, self._notify, self._stream = progress, notify, sys.stdout
        self.format = _format_of(sys.stdout) or _PLAIN

    def write(self, captured: bytes) -> None:
        """Print one call's output. Raise OSError or ValueError if the stream refuses it."""
        if not captured.startswith(START_MARK):
            self._notify(evidence("may-differ", "a call reopened /dev/stdout, which erases anything that it has printed before",
                                  "write to sys.stdout, or open /dev/stdout for appending"))
        stream = sys.stdout if getattr(self._stream, "closed", False) else self._stream
        if stream is None or not (data := captured.removeprefix(START_MARK)):
            return
        on_terminal = hasattr(stream, "isatty") and is_terminal(stream)
        with self._progress.paused(leaves_line_open=on_terminal and not data.endswith(b"\n")):
            if not on_terminal and _format_of(stream) == self.format:
                stream.flush()
                rest = memoryview(data)
                while rest:  # An unbuffered stream may accept only a part.
                    rest = rest[stream.buffer.write(rest):]
            elif on_terminal:
                encoding = getattr(stream, "encoding", None) or "utf-8"
                stream.write(printable(self._decode(data)).encode(encoding, "replace").decode(encoding))
            else:
                stream.write(self._decode(data))
            if hasattr(stream, "flush"):
                stream.flush()

    def _decode(self, data: bytes) -> str:
        encoding, _, newline = self.format
        try:
            text = data.decode(encoding)
        except UnicodeDecodeError:
            self._notify(evidence("harmless", f"calls printed bytes that are not {encoding} text, which are shown as escapes"))
            text = data.decode(encoding, "backslashreplace")
        return text.replace(newline, "\n")


def _format_of(stream: TextIO | None) -> TextFormat | None:
    """Return None for a stream that must get text instead of bytes, such as that of a notebook."""
    if not isinstance(stream, io.TextIOWrapper) or (encoding := codecs.lookup(stream.encoding).name) in _LOCAL_ENCODINGS:
        return None
    return encoding, stream.errors or "strict", os.linesep
