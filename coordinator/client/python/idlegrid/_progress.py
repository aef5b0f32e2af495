"""Shows progress, notes, questions and the calls' error output on standard error."""

import contextlib
import os
import re
import shutil
import stat
import sys
import threading
import time
from collections.abc import Iterator
from typing import TextIO

from ._notice import Notice
from ._windows import is_terminal

# Work that ends sooner than this shows no progress, unless a call fails.
QUIET_SECONDS = 2.0
# The time between two updates of a line on a screen, and between two lines in a log.
SCREEN_SECONDS = 0.5
LOG_SECONDS = 30.0
MAX_LISTED = 4


def listing(names: list[str]) -> str:
    """Join the first names, and count the others."""
    return ", ".join(names[:MAX_LISTED]) + (f" and {len(names) - MAX_LISTED} more" if len(names) > MAX_LISTED else "")


def printable(text: str) -> str:
    """Replace the control characters in text from a PC, which could otherwise operate the terminal."""
    return re.sub("[\x00-\x08\x0b-\x1f\x7f-\x9f\ud800-\udfff]", "\ufffd", re.sub("\r\n?", "\n", text))


class Progress:
    """Reports on the calls since the executor was last idle. All methods are thread-safe."""

    def __init__(self, enabled: bool) -> None:
        self._enabled = enabled
        self._lock = threading.RLock()
        self._topics: set[str] = set()
        self._warnings: list[Notice] = []
        self._scrolled = 0  # how many of them may have scrolled away
        self._width = 0  # of the unfinished line on the screen
        self._line_is_open = False  # A call's standard output has left text on the screen's last line.
        self._due: float | None = None  # None while the executor is idle
        self._shown = False
        self._reason = ""

    def note(self, notice: Notice) -> None:
        """Show a notice once. Details never appear, and without progress only warnings and notes about results do."""
        topic, is_warning = notice.topic or str(notice), notice.level == "warning"
        with self._lock:
            if topic not in self._topics and (notice.level in ("warning", "note") or self._enabled and notice.level != "detail"):
                self._topics.add(topic)
                if is_warning:
                    self._warnings.append(notice)
                self.output(f"idlegrid: {notice}")

    def results_delivered(self) -> None:
        """Record that the script may now print results. Its output cannot be counted, so earlier warnings may scroll away."""
        with self._lock:
            self._scrolled = len(self._warnings)

    def repeat_warnings(self) -> None:
        """Show the warnings that may have scrolled away again, without their hints."""
        with self._lock:
            if hidden := [notice.headline() for notice in self._warnings[:self._scrolled]]:
                for text in ["earlier in this run:", *hidden]:
                    self.output(f"idlegrid: {text}")

    def output(self, text: str) -> None:
        with self._lock:
            if text:
                self._write(printable(text).removesuffix("\n") + "\n")

    @contextlib.contextmanager
    def paused(self, leaves_line_open: bool) -> Iterator[None]:
        """Erase the progress line for a block that writes to standard output, which may share the screen."""
        with self._lock:
            if self._width:
                self._write("")
            yield
            self._line_is_open = leaves_line_open

    def ask(self, question: str, keyboard: TextIO) -> bool:
        """Report whether the user answers yes. Other output waits meanwhile."""
        with self._lock:
            self._write(f"idlegrid: {question} [y/N] ")
            self._width = 0  # The answer ends the line.
            return keyboard.readline().strip().lower() in ("y", "yes")

    def update(self, done: int, total: int, reason: str, is_over: bool, failed: int = 0) -> None:
        """reason explains why calls wait, or is empty. Failed and cancelled calls are not done."""
        with self._lock:
            now, line = time.monotonic(), f"idlegrid: {done} of {total} calls done" + (f", {failed} failed" if failed else "")
            if is_over:
                if self._shown or failed and self._enabled:
                    self._write(line + "\n")
                self._due, self._shown, self._reason = None, False, ""
            elif self._due is None:
                self._due = now + QUIET_SECONDS
            elif self._enabled:
                if reason and reason != self._reason:
                    self.output(f"idlegrid: waiting: {reason}")
                self._reason = reason
                if now >= self._due:
                    on_screen = _is_screen()
                    self._write(line[:shutil.get_terminal_size().columns - 1] if on_screen else line + "\n")
                    self._due, self._shown = now + (SCREEN_SECONDS if on_screen else LOG_SECONDS), True

    def _write(self, text: str) -> None:
        erase = "\r" + " " * self._width + "\r" if self._width else "\n" * self._line_is_open
        self._line_is_open = False
        self._width = 0 if text.endswith("\n") else len(text)
        if sys.stderr is not None:
            with contextlib.suppress(OSError, ValueError):  # The calls must finish even if standard error is closed.
                try:
                    sys.stderr.write(erase + text)
                except UnicodeEncodeError:  # The script has replaced it with a file in a code page.
                    sys.stderr.write(erase + text.encode("ascii", "backslashreplace").decode())
                sys.stderr.flush()


def open_keyboard() -> contextlib.AbstractContextManager[TextIO | None]:
    """Open the terminal for an answer, or give None if there is no user to ask. As in gridctl, piped data is never the answer."""
    with contextlib.suppress(OSError, ValueError, AttributeError):  # A stream is closed or replaced, or the process has no terminal.
        if is_terminal(sys.stderr) and (is_terminal(sys.stdin) or not stat.S_ISCHR(os.fstat(sys.stdin.fileno()).st_mode)):
            return open("CONIN$" if os.name == "nt" else "/dev/tty", errors="replace")
    return contextlib.nullcontext()


def _is_screen() -> bool:
    return "ipykernel" in sys.modules or sys.stderr is not None and not sys.stderr.closed and sys.stderr.isatty()
