"""Works around the ways in which Windows treats waits, files, consoles and the module os."""

import functools
import ntpath
import os
import sys
import threading
import time
from collections.abc import Callable, Container, Iterator
from pathlib import Path
from typing import TextIO, TypeVar

from ._server import INTERRUPT_SECONDS

if sys.platform == "win32":
    import ctypes
    import msvcrt

    _kernel = ctypes.WinDLL("kernel32", use_last_error=True)
    _kernel.CreateFileW.restype = ctypes.c_ssize_t

T = TypeVar("T")

IS_WINDOWS = os.name == "nt"
LOCK_SECONDS = 5.0

_FILE_READ_ATTRIBUTES, _FILE_SHARE_ALL, _OPEN_EXISTING, _FILE_BASIC_INFO = 0x80, 7, 3, 0
_SECONDS_FROM_1601_TO_1970 = 11_644_473_600
# These functions of ntpath only take a string apart, at either separator, so they give the same answers on every PC.
_PARSING_FUNCTIONS = ("basename", "dirname", "isabs", "split", "splitdrive", "splitext", "splitroot")


def wait_steps(timeout: float | None) -> Iterator[float]:
    """Yield the lengths of short waits, at least one, until the timeout has passed."""
    deadline = float("inf") if timeout is None else time.monotonic() + timeout
    while (remaining := deadline - time.monotonic()) > INTERRUPT_SECONDS:
        yield INTERRUPT_SECONDS
    yield max(0, remaining)


class InterruptibleEvent(threading.Event):
    def wait(self, timeout: float | None = None) -> bool:
        return any(map(super().wait, wait_steps(timeout)))


def when_unlocked(operation: Callable[[], T]) -> T:
    """Retry a rename or deletion. Windows refuses those while another script, a virus scanner or a sync client reads the file."""
    for pause in wait_steps(LOCK_SECONDS) if IS_WINDOWS else ():
        try:
            return operation()
        except PermissionError:
            time.sleep(pause)
    return operation()


def change_time(path: Path, status: os.stat_result) -> int:
    """Return a file's st_ctime_ns as on Linux, which even a copy with the same times changes. On Windows, that field is the creation."""
    if sys.platform == "win32":
        handle = _kernel.CreateFileW(str(path), _FILE_READ_ATTRIBUTES, _FILE_SHARE_ALL, None, _OPEN_EXISTING, 0, None)
        info = (ctypes.c_int64 * 5)()  # The fourth field is ChangeTime, in units of 100 ns.
        try:
            if handle == -1 or not _kernel.GetFileInformationByHandleEx(ctypes.c_void_p(handle), _FILE_BASIC_INFO, info, ctypes.sizeof(info)):
                code = ctypes.get_last_error()
                raise OSError(0, ctypes.FormatError(code), str(path), code)
        finally:
            if handle != -1:
                _kernel.CloseHandle(ctypes.c_void_p(handle))
        return int(info[3]) * 100 - _SECONDS_FROM_1601_TO_1970 * 10**9
    return status.st_ctime_ns


def is_terminal(stream: TextIO) -> bool:
    if sys.platform == "win32" and stream.isatty():  # That is also true of NUL.
        handle = ctypes.c_void_p(msvcrt.get_osfhandle(stream.fileno()))
        return bool(_kernel.GetConsoleMode(handle, ctypes.byref(ctypes.c_ulong())))
    return stream.isatty()


def is_on_other_server(text: str) -> bool:
    """Report whether text is a network path outside the current share. Looking it up would send the user's login to that server."""
    if not IS_WINDOWS or not text.replace("/", "\\").startswith(("\\\\", "\\??\\")):
        return False
    return ntpath.normcase(ntpath.splitdrive(text)[0]) != ntpath.normcase(ntpath.splitdrive(os.getcwd())[0])


def name_in_os(obj: object, mentioned: Container[str]) -> str | None:
    """Return a name such as "path.join" if pickle would refer to obj through nt or ntpath, which do not suit a Linux PC.

    mentioned has the names in the calls' code. Code that says ntpath wants that module on every system.
    """
    if not IS_WINDOWS or obj is ntpath and "ntpath" in mentioned:
        return None
    return _os_members().get(id(obj), (None,))[0]


@functools.cache
def _os_members() -> dict[int, tuple[str, object]]:
    """Return the names by id(). The object keeps that in use."""
    members = {f"path.{name}": getattr(ntpath, name) for name in ntpath.__all__ if name not in _PARSING_FUNCTIONS} | vars(os)
    specific = {name: obj for name, obj in members.items() if getattr(obj, "__module__", "") in ("nt", "ntpath")}
    return {id(obj): (name, obj) for name, obj in [("path", ntpath), *specific.items()]}
