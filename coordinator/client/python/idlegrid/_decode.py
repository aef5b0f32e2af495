"""Decodes a result or exception on the caller's machine. _encode.py describes the format.

The data is hostile unless the caller trusts results. It can select only the constructors in the tables of rules, and these get
only arguments of the types that their rule lists.
"""

import contextlib
import functools
import importlib
import io
import pickle
import types
from collections.abc import Callable
from typing import Any, NamedTuple, NoReturn

from ._decode_objects import ObjectBuilder, RemoteError, UntrustedResultError, quote
from ._decode_rules import STANDARD_RULES, Rule, require
from ._encode import ATOMS

__all__ = ["Outcome", "RemoteError", "UntrustedResultError", "decode"]

# Python hashes and frees some nested values recursively, without checking the depth of the C stack.
_MAX_DEPTH = 1000
# Hashing or printing a value visits a shared part once for each path to it. These limit the visits that one result can cause.
_BASE_VISITS = 1_000_000
_VISITS_PER_BYTE = 100

_LIBRARY_DECODERS = {"numpy": "._decode_numpy", "pandas": "._decode_pandas", "scipy": "._decode_scipy"}
_OPCODES = b"".join(
    getattr(pickle, name)
    for name in """PROTO FRAME STOP MEMOIZE BINGET LONG_BINGET MARK EMPTY_TUPLE TUPLE TUPLE1 TUPLE2 TUPLE3 NONE NEWTRUE NEWFALSE
        BININT BININT1 BININT2 LONG1 LONG4 BINFLOAT SHORT_BINUNICODE BINUNICODE BINUNICODE8 SHORT_BINBYTES BINBYTES BINBYTES8
    """.split()
)


class Outcome(NamedTuple):
    """What a call returned or raised. The traceback is empty if error is None."""

    value: object
    error: Exception | None
    traceback: str


def decode(data: bytes, find_own_class: Callable[[str, str], type | None], trusted: bool) -> Outcome:
    """Decodes the output of encode_result or encode_exception.

    find_own_class(module, qualname) returns a class of the user's own code, or None. decode raises UntrustedResultError if the
    result needs trust, and ValueError if the data is malformed.
    """
    try:
        header = data[:2]
        if header == b"RS":
            return Outcome(_load_safe_form(data, find_own_class, trusted), None, "")
        if header == b"RP":
            return Outcome(_load_pickle(data, trusted), None, "")
        require(header == b"ES", "unknown format")
        root = _load_safe_form(data, find_own_class, trusted)
        require(type(root) is tuple, "no exception")
        error, traceback, pickled = root
        require(isinstance(error, Exception) and type(traceback) is str, "no exception")
        return Outcome(None, _unpickle_exception(pickled, error) if trusted and pickled else error, traceback)
    except UntrustedResultError:
        raise
    except Exception as cause:
        raise ValueError(f"cannot read the result: {type(cause).__name__}: {quote(str(cause))}") from cause


def _load_pickle(data: bytes, trusted: bool) -> object:
    end_of_name = data.index(b"\n")
    if not trusted:
        error = UntrustedResultError.for_type(data[2:end_of_name].decode())
        error.pickled = data[end_of_name + 1 :]
        raise error
    return pickle.loads(memoryview(data)[end_of_name + 1 :])


def _unpickle_exception(pickled: bytes, safe_form: Exception) -> Exception:
    """Returns the pickled exception, or safe_form if that cannot be loaded."""
    with contextlib.suppress(Exception):
        error: object = pickle.loads(pickled)
        if isinstance(error, Exception):
            if isinstance(safe_form, type(error)):
                _repair_exception(error, safe_form)
            str(error)
            return error
    return safe_form


def _repair_exception(error: Exception, safe_form: Exception) -> None:
    """Restores what pickling changes in an exception."""
    # Unpickling passes the finished message to __init__, which may format it a second time.
    if all(type(arg) is str for arg in error.args):
        error.args = safe_form.args
    # Pickle loses fields such as NameError.name. It loses more once Dask has installed tblib, which leaves them None or 0.
    for base in type(error).__mro__:
        for field in vars(base).values():
            if base.__module__ == "builtins" and isinstance(field, types.MemberDescriptorType):
                if type(field.__get__(error, base)) in (type(None), int) and field.__get__(safe_form, base) is not None:
                    field.__set__(error, field.__get__(safe_form, base))


class _TableUnpickler(pickle._Unpickler):
    """Loads only atoms and tuples.

    The C unpickler cannot refuse opcodes. Even without find_class, it takes callables from copyreg's extension cache, allocates
    gigabytes for one memo index, and hashes tuples of any depth.
    """

    dispatch = {opcode: pickle._Unpickler.dispatch[opcode] for opcode in _OPCODES}

    def find_class(self, module: str, name: str) -> NoReturn:
        raise pickle.UnpicklingError("the safe form contains no classes")


def _load_safe_form(data: bytes, find_own_class: Callable[[str, str], type | None], trusted: bool) -> Any:
    source = io.BytesIO(data)
    source.seek(2)
    try:
        table = _TableUnpickler(source).load()
    except KeyError as error:
        raise ValueError(f"pickle opcode {error} is not allowed") from None
    require(source.tell() == len(data), "extra bytes at the end")
    if type(table) in ATOMS:
        return table
    require(type(table) is tuple, "no table")
    objects = ObjectBuilder(find_own_class, in_exception=data.startswith(b"E"))
    return _build(table, objects, None if trusted else _BASE_VISITS + _VISITS_PER_BYTE * len(data))


def _build(table: tuple[Any, ...], objects: ObjectBuilder, max_visits: int | None) -> Any:
    """Builds each node in turn and returns the last. Without max_visits, the depth is not limited either."""
    values: list[Any] = []
    sizes: list[int] = []  # the number of parts of each value, counting a shared part each time that it occurs
    depths: list[int] = []
    visits = 0
    for node in table:
        require(type(node) is tuple and type(node[0]) is str, "invalid node")
        tag, *fields = node
        rule = STANDARD_RULES.get(tag) or objects.rule(tag) or _library_rule(tag)
        size, depth = len(node), 1
        visited = range(len(fields))[rule.visited]
        for position, field in enumerate(fields):
            if type(field) is tuple:
                (index,) = field
                fields[position] = values[index]
                size += sizes[index]
                depth = max(depth, depths[index] + 1)
                if position in visited:
                    visits += sizes[index]
        if max_visits is not None:
            visits += len(node)
            require(depth <= _MAX_DEPTH and visits <= max_visits, "it is nested too deeply to load without trust_results=True")
        value = rule.apply(tag, fields)
        values.append(value)
        sizes.append(min(size + (len(value) if rule.is_lazy else 0), 2**62))
        depths.append(depth)
    return values[-1]


@functools.cache
def _library_rule(tag: str) -> Rule:
    """Imports a library only when a result needs it."""
    module = _LIBRARY_DECODERS.get(tag.partition(".")[0])
    rules: dict[str, Rule] = importlib.import_module(module, __package__).RULES if module else {}
    require(tag in rules, f"unknown tag {tag!r}")
    return rules[tag]
