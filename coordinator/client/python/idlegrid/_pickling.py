"""Pickles calls, and records the modules, classes and files that they refer to."""

import functools
import inspect
import io
import itertools
import os
import pickle
import re
import sys
from collections import Counter
from collections.abc import Callable, Container, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from types import CodeType, FunctionType, MappingProxyType, ModuleType
from typing import Any

from ._attach import Attacher
from ._environ import ENVIRON_NAMES, EnvironUse, mapping_behind, may_show_environ
from ._errors import GridError
from ._files import Attachment, ValueStore, is_output_file, is_record, looks_like_path, strings_in
from ._imports import imported_by_code
from ._lazy import ResolvingPickler, dumps
from ._secrets import SecretFinder, SecretNames
from ._state import global_generator_of, is_generator
from ._windows import name_in_os

# A value of this size is stored by itself, so that calls share it.
LARGE_BYTES = 64 << 10
# So is one of this size that several calls of a map have.
RECURRING_BYTES = 1 << 10

CACHED_FUNCTION: type = type(functools.cache(len))
_NUMBERS = frozenset({type(None), bool, int, float, complex})
_PLAIN = frozenset({str, bytes, tuple, list, dict, set, frozenset})


@dataclass
class References:
    """The code that pickles refer to."""

    modules: set[str] = field(default_factory=set)
    classes: dict[tuple[str, str], type | None] = field(default_factory=dict)  # by module and name; None if that is ambiguous
    sources: set[str] = field(default_factory=set)  # file names of the functions that are pickled by value
    names: set[str] = field(default_factory=set)  # the global names, attributes and strings in those functions
    _functions: set[FunctionType] = field(default_factory=set)

    def take_functions(self) -> set[FunctionType]:
        """Return the functions that were pickled by value since the last call."""
        functions, self._functions = self._functions, set()
        return functions

    def add(self, obj: Any) -> None:
        kind = type(obj)
        if kind is FunctionType and is_pickled_by_value(obj):
            self._functions.add(obj)
        if kind is CodeType:
            self.modules.update(imported_by_code(obj))
            self.sources.add(obj.co_filename)
            self.names.update(obj.co_names, (constant for constant in obj.co_consts if isinstance(constant, str)))
        elif issubclass(kind, ModuleType):
            self.modules.add(obj.__name__)
        elif callable(obj):
            module = getattr(obj, "__module__", None)
            if module is None and kind.__name__ == "ufunc":
                module = pickle.whichmodule(obj, obj.__name__)  # type: ignore[attr-defined]
            if isinstance(module, str):
                self.modules.add(module)
                if issubclass(kind, type):
                    # A class that is pickled by value loses the prefix of its qualified name.
                    for name in [obj.__qualname__, obj.__name__] if is_pickled_by_value(obj) else [obj.__qualname__]:
                        self.classes[module, name] = obj if self.classes.get((module, name), obj) is obj else None
        if isinstance(kind.__module__, str):
            self.modules.add(kind.__module__)


@dataclass
class Pickled:
    data: bytes
    attachments: tuple[Attachment, ...]
    generators: tuple[object, ...] = ()  # the random generators that it copies


@dataclass
class OptionalCategory:
    """Is unpickled as a category of warnings if the PC has its package, without making that a requirement."""

    category: type


@dataclass(eq=False)
class _Value:
    """An argument, array or table that was pickled by itself."""

    original: object  # keeps its id() in use
    size: int
    attachments: tuple[Attachment, ...] = ()  # once it is stored: its pickle, followed by the files that it refers to
    mutable_parts: dict[int, object] = field(default_factory=dict)  # by id()
    serial: int = 0  # keeps equal values apart, which share a file
    generators: tuple[object, ...] = ()


class CallPickler:
    """Pickles a function and the arguments of its calls. It assumes that they do not change while it is in use."""

    def __init__(self, store: ValueStore, files: Attacher, secret_names: SecretNames) -> None:
        self.references, self.files, self.environ = References(), files, EnvironUse()
        self.secrets = SecretFinder(self.environ.variables, secret_names)
        self.has_own_path = False  # A pickle has the absolute path of the job's folder.
        self._store = store
        self._values: dict[int, _Value] = {}
        self._copies: Counter[str] = Counter()  # the number of values with each key
        self._class_parts: dict[type, dict[int, object]] = {}
        self._named: dict[int, tuple[object, list[Attachment], set[str]]] = {}  # by id(); the object keeps that in use
        self._overlaps: dict[tuple[_Value, _Value], bool] = {}

    def search_own_path(self, data: bytes) -> None:
        """The file names of pickled code do not count, unless that code reads its own."""
        if (folder := str(self.files.place.folder).encode(errors="surrogatepass")) in data and not self.has_own_path:
            for source in () if "__file__" in self.references.names else self.references.sources:
                data = data.replace(source.encode(errors="surrogatepass"), b"")
            self.has_own_path = bool(re.search(re.escape(folder) + rb"(?![\w.-])", data))

    def function(self, function: object, initializer: Callable[[], object] | None) -> Pickled:
        """Store the function and the initializer in one pickle, in which they share their global variables."""
        try:
            stored = self.stored((function, initializer))
            partials = [part for part in (function, initializer) if isinstance(part, functools.partial)]
            named = self._named_files([value for part in partials for value in (*part.args, *part.keywords.values())])
        except Exception as error:
            raise _explain(error, f"the function {name_of(function)}", {**_variables(function), "the initializer": initializer}) from error
        return Pickled(b"", (*stored.attachments, *named), stored.generators)

    def stored(self, value: object) -> Pickled:
        """Pickle a value into the first of the returned attachments."""
        pickled = _Pickler(self).run(value)
        return Pickled(b"", (self._store.put(pickled.data), *pickled.attachments), pickled.generators)

    def arguments(self, args: tuple[object, ...], kwargs: dict[str, object], parts: Sequence[object] | None = None) -> Pickled:
        """Pickle the arguments of one call. parts are the values that the user passed, if those are wrapped in args."""
        try:
            values = [v for v in ((*args, *kwargs.values()) if parts is None else parts) if type(v) not in _NUMBERS]
            stored = [value for v in values if (value := self.store_if_worthwhile(v))]
            pickler = _Pickler(self, separate={id(value.original) for value in stored})
            pickled = pickler.run((args, kwargs))
            if stored and self._share_objects(stored, pickler):  # Separate pickles would copy those, such as a graph's node.
                pickled = _Pickler(self).run((args, kwargs))
            return Pickled(pickled.data, (*pickled.attachments, *self._named_files(values)), pickled.generators)
        except Exception as error:
            named: dict[str, object] = {f"argument {i + 1}": value for i, value in enumerate(args if parts is None else parts)}
            raise _explain(error, "a call", named | {f"argument {name}": value for name, value in kwargs.items()}) from error

    def store_if_worthwhile(self, original: object) -> _Value | None:
        """Store a value by itself if it is large, or if it recurs and is not tiny."""
        value = self._values.get(id(original))
        if value and (value.attachments or value.size < RECURRING_BYTES):
            return value if value.attachments else None
        if type(original) is str and len(original) < RECURRING_BYTES:
            return None
        pickler = _Pickler(self, root=original)
        pickled = pickler.run(original)
        if value is None and len(pickled.data) < LARGE_BYTES:
            self._values[id(original)] = _Value(original, len(pickled.data))
            return None
        attachments = (self._store.put(pickled.data), *pickled.attachments)
        serial = self._copies[attachments[0].key] = self._copies[attachments[0].key] + 1
        value = self._values[id(original)] = _Value(
            original, len(pickled.data), attachments, self._mutable_parts(pickler), serial, pickled.generators)
        return value

    def _mutable_parts(self, pickler: "_Pickler") -> dict[int, object]:
        """Return the pickled objects whose identity may matter, by id(). A class keeps its identity in any pickle."""
        objects = pickler.objects()
        for cls in [obj for obj in objects.values() if isinstance(obj, type) and is_pickled_by_value(obj)]:
            if cls not in self._class_parts:
                (definition := _Pickler(self)).run(cls)
                self._class_parts[cls] = definition.objects()
            for key in self._class_parts[cls]:
                objects.pop(key, None)
        namespaces = [obj.__globals__ for obj in objects.values() if isinstance(obj, FunctionType) and is_pickled_by_value(obj)]
        return {id(obj): obj for obj in (*objects.values(), *namespaces) if _has_identity(obj)}

    def _share_objects(self, stored: list[_Value], others: "_Pickler") -> bool:
        for pair in itertools.combinations(dict.fromkeys(stored), 2):
            if pair not in self._overlaps:
                self._overlaps[pair] = not pair[0].mutable_parts.keys().isdisjoint(pair[1].mutable_parts.keys())
            if self._overlaps[pair]:
                return True
        return any(part in value.mutable_parts for part in self._mutable_parts(others) for value in stored)

    def _named_files(self, values: list[object]) -> list[Attachment]:
        for value in values:
            if id(value) not in self._named:
                strings = strings_in(value)
                self.files.check_argument(value, strings)
                # The path in another object, such as a memmap or an image, usually only records where its data came from.
                topic = "" if isinstance(value, (str, list, tuple, dict, set)) or is_record(type(value)) else "unknown"
                files = [file for name in filter(looks_like_path, strings) if (file := self.files.for_string(name, topic))]
                self._named[id(value)] = value, files, strings
            self.files.add_values(self._named[id(value)][2])
        return [file for value in values for file in self._named[id(value)][1]]


class _Pickler(ResolvingPickler):
    """Makes one pickle. _runner resolves its persistent IDs."""

    def __init__(self, call: CallPickler, separate: Container[int] = (), root: object = None) -> None:
        self._buffer = io.BytesIO()
        super().__init__(self._buffer, protocol=5)
        self._call, self._separate, self._root = call, separate, root
        self._attachments: dict[Attachment, None] = {}
        self._generators: dict[int, object] = {}  # by id()

    def run(self, value: object) -> Pickled:
        self.dump(value)
        self._call.environ.search(data := self._buffer.getvalue())
        self._call.secrets.search(data)
        self._call.search_own_path(data)
        return Pickled(data, tuple(self._attachments), tuple(self._generators.values()))

    def objects(self) -> dict[int, Any]:
        return {key: obj for key, (_, obj) in self.memo.copy().items()}

    def persistent_id(self, obj: Any) -> tuple[str, int] | str | list[str] | bytes | None:
        """Return the key and serial number of a stored value, the name of a path, or the module and name of a category.

        For the environment and for functions of Windows, return the name in the module os as bytes, so that the PC uses its own.
        """
        kind = type(obj)
        if kind in _NUMBERS:
            return None
        environ = self._call.environ
        if kind is str or kind is bytes:
            if len(obj) <= environ.max_length and obj in environ.texts[kind]:
                environ.found.add(os.fsdecode(obj))
            if kind is str and "=" in obj:
                self._call.secrets.check_text(obj)
            if id(obj) not in self._separate:
                return None
        elif id(obj) in ENVIRON_NAMES:
            environ.is_referenced = environ.is_replaced = True
            return ENVIRON_NAMES[id(obj)].encode()
        elif issubclass(kind, dict):
            self._call.secrets.check(obj)
        elif kind is not tuple and issubclass(kind, tuple) and isinstance(fields := getattr(kind, "_fields", None), tuple):
            self._call.secrets.check(dict(zip(fields, obj)))
        elif kind not in _PLAIN and "__dataclass_fields__" in vars(kind) and "__slots__" in vars(kind):  # Its pickle may lack the names.
            self._call.secrets.check({name: getattr(obj, name, None) for name in kind.__dataclass_fields__})
        if kind not in _PLAIN and _is_writable_memmap(obj):
            raise _Refused("it is a writable memmap, and writes on a PC would not reach its file\n"
                           'hint: return the values, or open it with mode="r" if calls only read it')
        if id(obj) in self._separate or obj is not self._root and self._is_large_data(obj):
            if value := self._call.store_if_worthwhile(obj):
                self._attachments.update(dict.fromkeys(value.attachments))
                self._generators.update((id(generator), generator) for generator in value.generators)
                return value.attachments[0].key, value.serial
        if issubclass(kind, Path):
            name, attachment = self._call.files.for_path(obj)
            if attachment:
                self._attachments[attachment] = None
            return name
        if kind is OptionalCategory:
            return [obj.category.__module__, obj.category.__qualname__]
        if kind not in _PLAIN:
            if member := name_in_os(obj, self._call.references.names):
                return member.encode()
            self._call.references.add(obj)
            if is_generator(obj):
                self._generators[id(obj)] = obj
        return None

    def reducer_override(self, obj: Any) -> Any:
        # Pickle would refer to a cached function of the script by its name, which does not exist on the PC.
        is_cached = type(obj) is CACHED_FUNCTION
        if is_cached and is_pickled_by_value(obj):
            return _CacheDecorator(**obj.cache_parameters()), (obj.__wrapped__,)
        if place := global_generator_of(obj):  # The PC's own is seeded for each call.
            return getattr, (sys.modules[place[0]], place[1])
        if is_output_file(obj):  # A Path gets its name on the PCs.
            constructor, (system, path, *options) = obj.__reduce__()
            return constructor, (system, Path(path), *options)
        if may_show_environ(obj):
            return MappingProxyType, (mapping_behind(obj),)
        if obj is os.getenv or os.supports_bytes_environ and obj is os.getenvb:
            self._call.environ.is_referenced = True
        return super().reducer_override(obj)

    def _is_large_data(self, obj: Any) -> bool:
        """Report whether obj is a large array or table that is worth storing by itself, wherever it is."""
        if _is_array(obj):
            return bool(obj.nbytes >= LARGE_BYTES and not obj.dtype.hasobject and not _is_table(self._root))
        return _is_table(obj) and obj.size * 8 >= LARGE_BYTES


class _Refused(Exception):
    """A value could be pickled, but would not work on a PC. The message includes a hint."""


@dataclass
class _CacheDecorator:
    """Is unpickled as the result of functools.lru_cache, which cannot be pickled itself."""

    maxsize: int | None
    typed: bool

    def __call__(self, function: Any) -> object:
        return functools.lru_cache(self.maxsize, self.typed)(function)

    def __reduce__(self) -> tuple[object, ...]:
        return functools.lru_cache, (self.maxsize, self.typed)


def is_pickled_by_value(definition: Any) -> bool:
    return bool(definition.__module__ == "__main__" or "<" in definition.__qualname__)


def _has_identity(obj: object) -> bool:
    kind = type(obj)
    if kind.__module__ == "builtins":
        return kind in (list, dict, set, bytearray, object)
    return kind.__hash__ in (None, object.__hash__) and not callable(obj)


def _is_array(obj: object) -> bool:
    return type(obj).__module__ == "numpy" and type(obj) is sys.modules["numpy"].ndarray


def _is_writable_memmap(obj: Any) -> bool:
    numpy = sys.modules.get("numpy")
    if numpy is None or not issubclass(type(obj), getattr(numpy, "ndarray", ())) or not obj.flags.writeable:
        return False
    while isinstance(obj.base, numpy.ndarray):
        obj = obj.base
    return isinstance(obj, numpy.memmap) and obj.mode in ("r+", "w+")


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
    if isinstance(error, GridError):
        return error
    if isinstance(error, _Refused):
        return pickle.PicklingError(f"an array of {subject} cannot be sent to the grid: {error}")
    for name, value in parts.items():
        try:
            dumps(value)
        except Exception:
            subject = f"{name} ({type(value).__qualname__}) of {subject}"
            break
    return pickle.PicklingError(f"{subject} cannot be sent to the grid: {error}\n"
                                "hint: create connections, locks, open files and generators inside the function")
