"""Looks inside values for text, which may be a secret, and for the global variables that functions use."""

import datetime
import dis
import enum
import functools
import numbers
from collections.abc import Iterable, Iterator
from types import CellType, CodeType, FunctionType, MethodType, ModuleType
from typing import Any

from ._pickling import CACHED_FUNCTION, is_pickled_by_value
from ._state import is_generator

_WITHOUT_TEXT = (type(None), numbers.Number, ModuleType, enum.Enum, datetime.date, datetime.time, datetime.timedelta)


def texts_in(root: object) -> Iterator[str | bytes]:
    """Yield the strings and bytes that a pickle of root would have as data, without code and the names of attributes."""
    seen: dict[int, object] = {}  # by id(); the object keeps that in use
    todo = [root]
    while todo:
        value = todo.pop()
        if isinstance(value, (str, bytes)):
            yield value
        elif isinstance(value, (bytearray, memoryview)):
            yield bytes(value)
        elif not isinstance(value, _WITHOUT_TEXT) and id(value) not in seen:
            seen[id(value)] = value
            todo += _parts(value)


def _parts(value: Any) -> Iterable[object]:
    kind = type(value)
    if kind in (list, tuple, set, frozenset):
        return list(value)
    if kind is dict:
        return [*value, *value.values()]
    if kind is CellType:
        return [value.cell_contents] if value != CellType() else []
    if kind in (CACHED_FUNCTION, staticmethod, classmethod):
        return [value.__wrapped__]
    if kind is property:
        return value.fget, value.fset, value.fdel
    if kind is FunctionType or isinstance(value, type):
        return _parts_of_definition(value) if is_pickled_by_value(value) else []
    is_numeric = kind.__module__ == "numpy" and (kind.__name__ == "ufunc" or hasattr(value, "dtype") and value.dtype.kind in "biufcmM")
    if is_numeric or is_generator(value):
        return []
    try:
        reduced = value.__reduce_ex__(4)
    except Exception:  # Its contents are unknown, so it counts as text.
        return [repr(kind)]
    if isinstance(reduced, str):  # It is pickled by its name.
        return []
    parts = [list(part) if isinstance(part, Iterator) else part for part in reduced]
    if len(parts) > 2 and type(parts[2]) is dict and not hasattr(kind, "__setstate__"):
        parts[2] = list(parts[2].values())
    return parts


def _parts_of_definition(value: Any) -> list[object]:
    parts = [part for name, part in vars(value).items() if not name.startswith(("__", "_abc_")) or callable(part)]
    if isinstance(value, type):
        return [*parts, *value.__bases__]
    used = [value.__globals__.get(name) for name in global_names(value.__code__, "LOAD_GLOBAL")]
    return [*parts, *used, value.__closure__, value.__defaults__, *(value.__kwdefaults__ or {}).values()]


def variables_set_by(initializer: object, readers: set[FunctionType]) -> list[str]:
    """Return the script's global variables that the readers use, and that the initializer or its helpers assign or may fill."""
    setters, todo = set(), [initializer]
    while todo:
        function = todo.pop()
        if isinstance(function, (functools.partial, MethodType)):
            todo.append(function.func if isinstance(function, functools.partial) else function.__func__)
        elif type(function) is FunctionType and is_pickled_by_value(function) and function not in setters:
            setters.add(function)
            todo += map(function.__globals__.get, global_names(function.__code__, "LOAD_GLOBAL"))
    found: set[str] = set()
    for setter in setters:
        containers = {name for name in global_names(setter.__code__, "LOAD_GLOBAL")
                      if isinstance(setter.__globals__.get(name), (dict, list, set))}
        names = global_names(setter.__code__, "STORE_GLOBAL") | containers
        codes = {reader.__code__ for reader in readers if reader.__globals__ is setter.__globals__}
        found.update(*(names & global_names(code, "LOAD_GLOBAL") for code in codes))
    return sorted(found)


def global_names(code: CodeType, operation: str) -> set[str]:
    """Return the names to which a function or its nested functions apply an operation, such as LOAD_GLOBAL."""
    names = {instruction.argval for instruction in dis.get_instructions(code) if instruction.opname == operation}
    return names.union(*(global_names(constant, operation) for constant in code.co_consts if isinstance(constant, CodeType)))
