"""The rule that builds a value from a node, and the rules for the types of the standard library."""

import array
import collections
import datetime
import decimal
import fractions
import functools
import pathlib
import struct
import sys
import types
import uuid
import zoneinfo
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

from ._encode import DEFAULT_FACTORIES
from ._encode_objects import are_data_attributes

NO_FIELDS = slice(0)
FIRST_FIELD = slice(1)
_KEYS = slice(0, None, 2)


def require(condition: object, problem: str) -> None:
    if not condition:
        raise ValueError(problem)


def all_are(values: Iterable[object], cls: Any) -> bool:
    return all(isinstance(value, cls) for value in values)


class Rule(NamedTuple):
    """How to check the fields of a node and build its value."""

    build: Callable[..., Any]
    leading: tuple[Any, ...] = ()  # the types of the first fields
    rest: Any = ()  # the type of any further fields; by default none are allowed
    visited: slice = slice(None)  # the fields that build may hash, compare or print, and not only store
    is_lazy: bool = False  # the value has len(value) items that are computed on demand

    def apply(self, tag: str, fields: list[Any]) -> Any:
        count = len(self.leading)
        if not (
            len(fields) >= count
            and all(map(isinstance, fields, self.leading))
            and (self.rest is object or len(fields) == count or all_are(fields[count:], self.rest))
        ):
            raise ValueError(f"invalid fields for {tag}")
        return self.build(*fields)


def _dict(*fields: Any) -> dict[Any, Any]:
    return dict(zip(fields[::2], fields[1::2], strict=True))


def _unpack(code: str, data: bytes) -> list[Any]:
    return list(struct.unpack(f"<{len(data) // 8}{code}", data))


def _defaultdict(factory: str | None, items: dict[Any, Any]) -> object:
    return collections.defaultdict(None if factory is None else DEFAULT_FACTORIES[factory], items)


def _namespace(attributes: dict[str, Any]) -> object:
    require(are_data_attributes(attributes), "invalid attributes")
    return types.SimpleNamespace(**attributes)


def _time(hour: int, minute: int, second: int, microsecond: int, zone: datetime.tzinfo | None, fold: int) -> object:
    return datetime.time(hour, minute, second, microsecond, zone, fold=fold)


def _timezone(offset: datetime.timedelta, name: str | None) -> object:
    return datetime.timezone(offset) if name is None else datetime.timezone(offset, name)


_zone_names = functools.cache(zoneinfo.available_timezones)


def _zone_info(key: str) -> object:
    # ZoneInfo would turn any other key into the names of a file and of a module.
    require(key in _zone_names(), f"unknown time zone {key!r}; install or upgrade the package tzdata")
    return zoneinfo.ZoneInfo(key)


STANDARD_RULES = {
    "list": Rule(lambda *items: list(items), rest=object, visited=NO_FIELDS),
    "floats": Rule(functools.partial(_unpack, "d"), (bytes,)),
    "integers": Rule(functools.partial(_unpack, "q"), (bytes,)),
    "tuple": Rule(lambda *items: items, rest=object, visited=NO_FIELDS),
    "set": Rule(lambda *items: set(items), rest=object),
    "frozenset": Rule(lambda *items: frozenset(items), rest=object),
    "dict": Rule(_dict, rest=object, visited=_KEYS),
    "complex": Rule(complex, (float, float)),
    "bytearray": Rule(bytearray, (bytes,)),
    "range": Rule(range, (int, int, int)),
    "slice": Rule(slice, (object, object, object)),
    "Ellipsis": Rule(lambda: ...),
    "OrderedDict": Rule(lambda *fields: collections.OrderedDict(_dict(*fields)), rest=object, visited=_KEYS),
    "dict_keys": Rule(lambda *keys: dict.fromkeys(keys).keys(), rest=object),
    "dict_values": Rule(lambda *values: dict(enumerate(values)).values(), rest=object, visited=NO_FIELDS),
    "dict_items": Rule(lambda *fields: _dict(*fields).items(), rest=object, visited=_KEYS),
    "Counter": Rule(lambda *fields: collections.Counter(_dict(*fields)), rest=object, visited=_KEYS),
    "defaultdict": Rule(_defaultdict, (str | None, dict), visited=NO_FIELDS),
    "deque": Rule(collections.deque, (list, int | None), visited=NO_FIELDS),
    "SimpleNamespace": Rule(_namespace, (dict,), visited=NO_FIELDS),
    "array": Rule(array.array, (str, list)),
    "date": Rule(datetime.date, (int, int, int)),
    "time": Rule(_time, (int, int, int, int, datetime.tzinfo | None, int)),
    "datetime": Rule(datetime.datetime.combine, (datetime.date, datetime.time)),
    "timedelta": Rule(datetime.timedelta, (int, int, int)),
    "timezone": Rule(_timezone, (datetime.timedelta, str | None)),
    "ZoneInfo": Rule(_zone_info, (str,)),
    "Decimal": Rule(decimal.Decimal, (str,)),
    "Fraction": Rule(fractions.Fraction, (int, int)),
    "UUID": Rule(lambda data: uuid.UUID(bytes=data), (bytes,)),
    "Path": Rule(pathlib.Path, (str,)),
    "PurePosixPath": Rule(pathlib.PurePosixPath, (str,)),
    "PureWindowsPath": Rule(pathlib.PureWindowsPath, (str,)),
    "dask.no_result": Rule(lambda: sys.modules["dask.bag.core"].no_result),
}
