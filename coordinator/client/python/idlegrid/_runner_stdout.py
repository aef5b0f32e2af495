"""Captures the standard output of each call. It travels with each job; _stdout.py prints the output in the caller's process.

Descriptor 1 is a file among the unit's results, so it also gets the output of child processes and C code, and survives a crash.
A pipe would need a reading thread, which C code can block. The sandbox makes the streams of Python and C unbuffered.
"""

import contextlib
import io
import os
import sys
from collections.abc import Iterator
from pathlib import Path

# The file starts with this, unless a call has truncated it by opening /dev/stdout.
START_MARK = b"\0stdout\0"

# The encoding, error handler and line ending of a text stream.
TextFormat = tuple[str, str, str]


class Capture:
    def __init__(self, path: Path) -> None:
        self._file = path.open("a+b", buffering=0)
        self._file.write(START_MARK)
        self._format: TextFormat | None = None
        os.dup2(self._file.fileno(), 1)
        os.environ.setdefault("GFORTRAN_UNBUFFERED_PRECONNECTED", "y")

    def set_format(self, text_format: TextFormat) -> None:
        if text_format != self._format and isinstance(sys.stdout, io.TextIOWrapper) and not sys.stdout.closed:
            encoding, errors, newline = self._format = text_format
            sys.stdout.reconfigure(encoding=encoding, errors=errors, newline=newline)

    @contextlib.contextmanager
    def loading(self) -> Iterator[None]:
        """Move the output of a block that imports modules to standard error. The caller's own imports have printed it already."""
        start, modules = self._size(), len(sys.modules)
        yield
        if len(sys.modules) != modules and self._size() > start:
            os.write(2, self._cut(start))

    def take(self) -> bytes:
        """Remove and return the file's contents, including START_MARK. Return nothing if there was no output."""
        if self._size() == len(START_MARK):
            self._file.seek(0)
            if self._file.read(len(START_MARK)) == START_MARK:
                return b""
        data = self._cut(0)
        self._file.write(START_MARK)
        return data

    def _size(self) -> int:
        if hasattr(sys.stdout, "flush") and not getattr(sys.stdout, "closed", False):
            sys.stdout.flush()  # A call may have replaced the stream with a buffered one.
        return self._file.seek(0, os.SEEK_END)

    def _cut(self, start: int) -> bytes:
        self._file.seek(start)
        data = self._file.readall()
        self._file.truncate(start)
        self._file.seek(start)  # On Windows, child processes write at this position.
        return data
