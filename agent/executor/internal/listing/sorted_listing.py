"""Make os.listdir and os.scandir, and with them os.walk, glob and pathlib, list in the same order on every PC.

Python 3.6 and later run this at every start. It imports only modules that are already loaded, because any other would hide a job's
own module of the same name.
"""

import _thread
import os
import posix

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable

_CASE_PAIRS = "{case pairs}"  # each small letter and its capital, filled in by listing.go


class _CodeUnits(dict):  # type: ignore[type-arg]
    """A table for str.translate that gives the UTF-16 code units of a character's capital."""

    def __missing__(self, code: int) -> str:
        if code > 0xFFFF:
            high, low = divmod(code - 0x10000, 0x400)
            units = chr(0xD800 + high) + chr(0xDC00 + low)
        else:
            position = _CASE_PAIRS.find(chr(code))
            units = chr(code) if position < 0 else _CASE_PAIRS[position | 1]
        self[code] = units
        return units


_code_units = _CodeUnits()
_fsencode = os.fsencode


def _sort_key(name: "str | bytes") -> "tuple[str, bytes]":
    raw = _fsencode(name)  # The text of a name depends on the locale.
    return raw.decode("utf-8", "surrogateescape").translate(_code_units), raw


def _sort_names(names: "list[str]") -> "list[str]":
    return sorted(names, key=_sort_key)


class ScandirIterator:
    """Like the original, this reads the folder only when the first entry is requested, and threads may share it."""

    def __init__(self, original: "Any") -> None:
        self._original = original
        self._remaining: "list[os.DirEntry[str]] | None" = None
        self._lock = _thread.allocate_lock()

    def __iter__(self) -> "ScandirIterator":
        return self

    def __next__(self) -> "os.DirEntry[str]":
        with self._lock:
            if self._remaining is None:
                self._remaining = sorted(self._original, key=lambda entry: _sort_key(entry.name), reverse=True)
            if self._remaining:
                return self._remaining.pop()
        raise StopIteration

    def close(self) -> None:
        self._remaining = []
        self._original.close()

    def __enter__(self) -> "ScandirIterator":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()


class _SortedFunction:
    """Stands in for a built-in function. A Python function would become a method where pathlib or glob store it in a class."""

    def __init__(self, original: "Any", sort: "Callable[[Any], object]") -> None:
        self.__wrapped__, self._sort = original, sort
        for attribute in "__module__", "__name__", "__qualname__", "__doc__":
            setattr(self, attribute, getattr(original, attribute))

    def __call__(self, *args: object, **options: object) -> object:
        return self._sort(self.__wrapped__(*args, **options))

    def __reduce__(self) -> str:
        """Pickle by name, so that the pickle also loads outside the sandbox."""
        return str(self.__wrapped__.__name__)

    def __repr__(self) -> str:
        return repr(self.__wrapped__)


def _replace(name: str, sort: "Callable[[Any], object]") -> None:
    original = getattr(posix, name)
    replacement = _SortedFunction(original, sort)
    if original in os.supports_fd:
        os.supports_fd.add(replacement)
    for module in os, posix:
        setattr(module, name, replacement)


_replace("listdir", _sort_names)
_replace("scandir", ScandirIterator)
