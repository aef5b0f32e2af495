"""Encodes a call's result or exception on the PC that ran it. _decode.py reads the format.

    b"RS" TABLE                   a result in the safe form
    b"RP" TYPE_NAME b"\\n" PICKLE  a result that only a trusting caller loads
    b"ES" TABLE                   the tuple (exception, traceback text, pickle of the exception or None)

TABLE is a pickle of either an atom (see ATOMS) or a tuple of nodes, with the root last. A node is (tag, *fields). A field is an
atom, or (index,) for an earlier node.

The _encode*.py files are copied into each job, so they must not import the rest of this package.
"""

import array
import collections
import contextlib
import datetime
import enum
import functools
import importlib
import io
import itertools
import pathlib
import pickle
import struct
import sys
import types
from collections.abc import Callable, Container, Iterable, Mapping
from typing import Any

import cloudpickle

from . import _encode_objects as objects

Node = tuple[Any, ...]

ATOMS = frozenset({type(None), bool, int, float, str, bytes})
DEFAULT_FACTORIES = {cls.__name__: cls for cls in (bool, int, float, complex, str, bytes, list, tuple, dict, set, frozenset)}
_PROTOCOL = 4
_LIBRARY_ENCODERS = {"numpy": ["_encode_numpy"], "scipy": ["_encode_numpy", "_encode_scipy"], "pandas": ["_encode_pandas"]}


def encode_result(value: object, own_modules: Container[str], trusted: bool) -> bytes:
    """Encodes value, in the safe form if possible. Raises an exception if value cannot be pickled either."""
    if trusted:
        name = objects.type_name(type(value))
    elif type(value) in ATOMS:
        return b"RS" + pickle.dumps(value, _PROTOCOL)
    else:
        try:
            return _Table(own_modules, with_exceptions=False).dump(b"RS", value)
        except _Unsupported as error:
            name = str(error)
        except RecursionError:
            name = f"deeply nested {objects.type_name(type(value))}"
    output = io.BytesIO()
    output.write(b"RP" + name.replace("\n", " ").encode(errors="replace") + b"\n")
    return _pickle(value, output)


class _Pickler(cloudpickle.Pickler):  # type: ignore[misc]
    def reducer_override(self, obj: Any) -> Any:
        if type(obj) in (pathlib.PosixPath, pathlib.WindowsPath):  # A caller with another system cannot create these.
            return pathlib.Path, (obj.as_posix(),)
        return super().reducer_override(obj)


def _pickle(value: object, output: io.BytesIO) -> bytes:
    _Pickler(output).dump(value)
    return output.getvalue()


def encode_exception(error: BaseException, traceback_text: str, own_modules: Container[str], trusted: bool) -> bytes:
    """Encodes error, and never raises. Unsupported arguments become their repr; unsupported attributes are dropped."""
    pickled = None
    if trusted:
        with contextlib.suppress(BaseException):  # The caller then uses the safe form.
            pickled = _pickle(error, io.BytesIO())
    try:
        return _Table(own_modules, with_exceptions=True).dump(b"ES", (error, traceback_text, pickled))
    except BaseException:  # For example, there is no memory for a copy of its arguments.
        summary = RuntimeError(f"{objects.type_name(type(error))}: {objects.text_of(str, error)}")
        return _Table((), with_exceptions=True).dump(b"ES", (summary, traceback_text, None))


class _Unsupported(Exception):
    """A value has no safe form. The message names its type."""


class _Table:
    """Collects the nodes of one value."""

    def __init__(self, own_modules: Container[str], with_exceptions: bool) -> None:
        self.own_modules = own_modules
        self.with_exceptions = with_exceptions
        self.nodes: list[Node] = []
        self.references: dict[int, tuple[int] | None] = {}  # by id; None while a value is incomplete
        self.visited: list[object] = []  # keeps temporary values alive, so that their ids are not reused

    def dump(self, header: bytes, value: object) -> bytes:
        self.add(value)
        output = io.BytesIO()
        output.write(header)
        pickle.dump(tuple(self.nodes), output, _PROTOCOL)
        return output.getvalue()

    def add(self, value: object) -> tuple[int]:
        """Adds the nodes of a value that is not an atom, and returns the field that refers to it."""
        if id(value) in self.references:
            reference = self.references[id(value)]
            if reference is None:
                raise _Unsupported(f"{objects.type_name(type(value))} that contains itself")
            return reference
        self.references[id(value)] = None
        self.visited.append(value)
        node = _SPLITTERS.get(type(value), self.split_other)(value)
        if node is None:
            raise _Unsupported(objects.type_name(value if isinstance(value, type) else type(value)))
        self.nodes.append(tuple([field if type(field) in ATOMS else self.add(field) for field in node]))
        reference = self.references[id(value)] = (len(self.nodes) - 1,)
        return reference

    def try_add(self, value: object) -> bool:
        try:
            if type(value) not in ATOMS:
                self.add(value)
        except (_Unsupported, RecursionError):
            return False
        return True

    def is_own(self, cls: type) -> bool:
        return str(cls.__module__).partition(".")[0] in self.own_modules

    def split_other(self, value: Any) -> Node | None:
        cls = type(value)
        if isinstance(value, BaseException):
            return objects.split_exception(value, self.try_add) if self.with_exceptions else None
        if self.is_own(cls):
            if isinstance(value, enum.Enum):
                return "enum", cls.__module__, cls.__qualname__, value.value if isinstance(value, enum.Flag) else value.name
            return objects.split_own_object(value, self.is_own)
        if (split := _NAMED_SPLITTERS.get(objects.type_name(cls))) and cls is getattr(sys.modules.get(cls.__module__), cls.__name__, None):
            return split(value)
        for encoder in _LIBRARY_ENCODERS.get(str(cls.__module__).partition(".")[0], ()):
            if node := _library_splitter(encoder)(value):
                return node
        # Dask's shuffle uses this subclass only to estimate sizes faster.
        if cls is getattr(sys.modules.get("dask.dataframe.backends"), "ShuffleGroupResult", None):
            return "dict", *_pairs(value)
        # Dask returns this marker for an empty partition of a bag.
        if value is getattr(sys.modules.get("dask.bag.core"), "no_result", None):
            return ("dask.no_result",)
        return None


@functools.cache
def _library_splitter(name: str) -> Callable[[Any], Node | None]:
    split: Callable[[Any], Node | None] = importlib.import_module(f"{__package__}.{name}").split
    return split


def _pairs(mapping: Mapping[Any, Any]) -> Iterable[Any]:
    return itertools.chain.from_iterable(mapping.items())


def _split_list(items: list[Any]) -> Node:
    """Packs a long list of only floats or only 64-bit integers, which is then many times faster to read."""
    if len(items) >= 16:
        item_types = set(map(type, items))
        if item_types == {float}:
            return "floats", struct.pack(f"<{len(items)}d", *items)
        if item_types == {int} and -(2**63) <= min(items) and max(items) < 2**63:
            return "integers", struct.pack(f"<{len(items)}q", *items)
    return "list", *items


def _split_defaultdict(value: collections.defaultdict[Any, Any]) -> Node | None:
    for name, factory in (*DEFAULT_FACTORIES.items(), (None, None)):
        if value.default_factory is factory:
            return "defaultdict", name, dict(value)
    return None


def _split_timezone(value: datetime.timezone) -> Node:
    offset, name = value.utcoffset(None), value.tzname(None)
    return "timezone", offset, None if name == datetime.timezone(offset).tzname(None) else name


# Each function returns a node whose fields are still values, or None if the value has no safe form. Subclasses do not match.
_SPLITTERS: dict[type, Callable[[Any], Node | None]] = {
    list: _split_list,
    tuple: lambda v: ("tuple", *v),
    set: lambda v: ("set", *v),
    frozenset: lambda v: ("frozenset", *v),
    dict: lambda v: ("dict", *_pairs(v)),
    type({}.keys()): lambda v: ("dict_keys", *v),
    type({}.values()): lambda v: ("dict_values", *v),
    type({}.items()): lambda v: ("dict_items", *itertools.chain.from_iterable(v)),
    complex: lambda v: ("complex", v.real, v.imag),
    bytearray: lambda v: ("bytearray", bytes(v)),
    range: lambda v: ("range", v.start, v.stop, v.step),
    slice: lambda v: ("slice", v.start, v.stop, v.step),
    type(...): lambda v: ("Ellipsis",),
    collections.OrderedDict: lambda v: ("OrderedDict", *_pairs(v)),
    collections.Counter: lambda v: ("Counter", *_pairs(v)),
    collections.defaultdict: _split_defaultdict,
    collections.deque: lambda v: ("deque", list(v), v.maxlen),
    types.SimpleNamespace: lambda v: ("SimpleNamespace", dict(vars(v))) if objects.are_data_attributes(vars(v)) else None,
    array.array: lambda v: ("array", v.typecode, v.tolist()),
    datetime.date: lambda v: ("date", v.year, v.month, v.day),
    datetime.time: lambda v: ("time", v.hour, v.minute, v.second, v.microsecond, v.tzinfo, v.fold),
    datetime.datetime: lambda v: ("datetime", v.date(), v.timetz()),
    datetime.timedelta: lambda v: ("timedelta", v.days, v.seconds, v.microseconds),
    datetime.timezone: _split_timezone,
    pathlib.PosixPath: lambda v: ("Path", v.as_posix()),
    pathlib.WindowsPath: lambda v: ("Path", v.as_posix()),
    pathlib.PurePosixPath: lambda v: ("PurePosixPath", str(v)),
    pathlib.PureWindowsPath: lambda v: ("PureWindowsPath", str(v)),
}
# Importing these modules would slow down the start of every unit.
_NAMED_SPLITTERS: dict[str, Callable[[Any], Node | None]] = {
    "zoneinfo.ZoneInfo": lambda v: ("ZoneInfo", v.key) if v.key else None,
    "decimal.Decimal": lambda v: ("Decimal", str(v)),
    "fractions.Fraction": lambda v: ("Fraction", v.numerator, v.denominator),
    "uuid.UUID": lambda v: ("UUID", v.bytes),
}
