"""Pickles calls, and records the modules, classes and files that they refer to."""

import inspect
import io
import itertools
import pickle
import sys
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from types import CodeType, FunctionType, ModuleType
from typing import Any

import cloudpickle

from ._files import Attachment, FileAccess, ValueStore
from ._imports import imported_by_code

# A value of this size is stored by itself, so that calls share it.
LARGE_BYTES = 64 << 10
# Only the strings in an argument with at most so many items are checked for file names.
MAX_FILE_NAMES = 1000

_NUMBERS = frozenset({type(None), bool, int, float, complex})
_CONTAINERS = frozenset({tuple, list, dict, set, frozenset})


@dataclass
class References:
    """The code that pickles refer to."""

    modules: set[str] = field(default_factory=set)
    classes: dict[tuple[str, str], type] = field(default_factory=dict)  # by module and qualified name
    sources: set[str] = field(default_factory=set)  # file names of the functions that are pickled by value

    def add(self, obj: Any) -> None:
        kind = type(obj)
        if kind is CodeType:
            self.modules.update(imported_by_code(obj))
            self.sources.add(obj.co_filename)
        elif issubclass(kind, ModuleType):
            self.modules.add(obj.__name__)
        elif callable(obj):
            module = getattr(obj, "__module__", None)
            if module is None and kind.__name__ == "ufunc":
                module = pickle.whichmodule(obj, obj.__name__)  # type: ignore[attr-defined]
            if isinstance(module, str):
                self.modules.add(module)
                if issubclass(kind, type):
                    self.classes[module, obj.__qualname__] = obj
                    self.classes.setdefault((module, obj.__name__), obj)  # A class that is pickled by value loses its prefix.
        if isinstance(kind.__module__, str):
            self.modules.add(kind.__module__)


@dataclass
class Pickled:
    data: bytes
    attachments: tuple[Attachment, ...]


@dataclass
class _LargeValue:
    original: object  # keeps its id() in use
    stored: Attachment
    attachments: tuple[Attachment, ...]  # including stored
    contents: Mapping[int, object]  # the objects inside it, by id()


class CallPickler:
    """Pickles a function and the arguments of its calls. It assumes that they do not change while it is in use."""

    def __init__(self, values: ValueStore, files: FileAccess) -> None:
        self.references = References()
        self.files = files
        self._values = values
        self._large: dict[int, _LargeValue] = {}

    def function(self, function: object) -> tuple[Attachment, ...]:
        """Return the stored function, followed by its attachments."""
        try:
            pickled = _Pickler(self).run(function)
        except Exception as error:
            raise _explain(error, f"the function {name_of(function)}", _variables(function)) from error
        return (self._values.put(pickled.data), *pickled.attachments)

    def arguments(self, args: tuple[object, ...], kwargs: dict[str, object], parts: Iterable[object] | None = None) -> Pickled:
        """Pickle the arguments of one call. parts are the values that the user passed, if those are wrapped in args."""
        values = [v for v in (itertools.chain(args, kwargs.values()) if parts is None else parts) if type(v) not in _NUMBERS]
        try:
            return _Pickler(self, self._separable(values), self._named_files(values)).run((args, kwargs))
        except Exception as error:
            named: dict[str, object] = {f"argument {i + 1}": value for i, value in enumerate(args if parts is None else parts)}
            raise _explain(error, "a call", named | {f"argument {name}": value for name, value in kwargs.items()}) from error

    def store_if_large(self, value: object) -> _LargeValue | None:
        if id(value) not in self._large:
            pickler = _Pickler(self, root=value)
            pickled = pickler.run(value)
            if len(pickled.data) < LARGE_BYTES:
                return None
            stored = self._values.put(pickled.data)
            self._large[id(value)] = _LargeValue(value, stored, (stored, *pickled.attachments), pickler.memo.copy())
        return self._large[id(value)]

    def _separable(self, values: list[object]) -> set[int]:
        """Return the id() of the large arguments, except those that contain another argument, such as a graph and its node."""
        mutable = {id(value) for value in values if not isinstance(value, (str, bytes, type, FunctionType))}
        large = [self.store_if_large(value) for value in values if not isinstance(value, str) or len(value) >= LARGE_BYTES]
        if any(other in v.contents for v in large if v for other in mutable - {id(v.original)}):
            return set()
        return {id(v.original) for v in large if v}

    def _named_files(self, values: list[Any]) -> dict[str, Attachment]:
        texts: list[object] = list(values)
        for value in values:
            if isinstance(value, (list, tuple, dict)) and len(value) <= MAX_FILE_NAMES:
                texts += value.values() if isinstance(value, dict) else value
        # A bare word such as "train" is more likely a label, even if a file has that name.
        names = {text for text in texts if type(text) is str and len(text) < 4096 and any(c in text for c in "./\\")}
        return {name: attachment for name in names if (attachment := self.files.attach(name))}


class _Pickler(cloudpickle.Pickler):  # type: ignore[misc]
    """Makes one pickle. _runner resolves its persistent IDs."""

    def __init__(self, call: CallPickler, separate: Iterable[int] = (), files: Mapping[str, Attachment] = {}, root: object = None):
        self._buffer = io.BytesIO()
        super().__init__(self._buffer, protocol=5)
        self._call, self._separate, self._files, self._root = call, separate, files, root
        self._attachments: dict[str, Attachment] = {file.key: file for file in files.values()}

    def run(self, value: object) -> Pickled:
        self.dump(value)
        return Pickled(self._buffer.getvalue(), tuple(self._attachments.values()))

    def persistent_id(self, obj: Any) -> tuple[str, str] | None:
        kind = type(obj)
        if kind in _NUMBERS:
            return None
        if id(obj) in self._separate or obj is not self._root and self._is_large_data(obj):
            if large := self._call.store_if_large(obj):
                self._attachments.update((a.key, a) for a in large.attachments)
                return "value", large.stored.key
        if kind is str:
            file = self._files.get(obj)
            # A relative name that the PC understands stays as it is. The name is sent as bytes, so that it is not replaced again.
            return ("text", file.name.encode(errors="surrogateescape").hex()) if file and obj not in (file.name, "./" + file.name) else None
        if issubclass(kind, Path):
            file = self._call.files.attach(obj)
            if file:
                self._attachments[file.key] = file
            return "path", (file.name if file else obj.as_posix()).encode(errors="surrogateescape").hex()
        if kind not in _CONTAINERS:
            self._call.references.add(obj)
        return None

    def _is_large_data(self, obj: Any) -> bool:
        """Report whether obj is a large array or table that is worth storing by itself, wherever it is."""
        if type(obj).__module__ == "numpy" and type(obj) is sys.modules["numpy"].ndarray:
            return bool(obj.nbytes >= LARGE_BYTES and not obj.dtype.hasobject and not _is_table(self._root))
        return _is_table(obj) and obj.size * 8 >= LARGE_BYTES


def _is_table(obj: object) -> bool:
    return type(obj).__name__ in ("DataFrame", "Series") and type(obj).__module__.partition(".")[0] == "pandas"


def name_of(function: Any) -> str:
    function = getattr(function, "func", function)  # functools.partial
    return str(getattr(function, "__qualname__", None) or getattr(function, "__name__", type(function).__qualname__))


def _variables(function: object) -> dict[str, object]:
    if not isinstance(function, FunctionType):
        return {}
    used = inspect.getclosurevars(function)
    return {f"the variable {name}": value for name, value in {**used.globals, **used.nonlocals}.items()}


def _explain(error: Exception, subject: str, parts: Mapping[str, object]) -> Exception:
    """Return an error that names the part which cannot be pickled."""
    if isinstance(error, OSError):  # The value could not be stored.
        return OSError(error.errno, f"cannot store {subject}: {error.strerror}", error.filename)
    for name, value in parts.items():
        try:
            cloudpickle.dumps(value)
        except Exception:
            subject = f"{name} ({type(value).__qualname__}) of {subject}"
            break
    return pickle.PicklingError(f"{subject} cannot be sent to the grid: {error}\n"
                                "hint: create connections, locks, open files and generators inside the function")
