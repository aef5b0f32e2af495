"""Splits exceptions and instances of the user's own classes into nodes. The decoder applies the same rules again."""

import abc
import contextlib
import types
import typing
from collections.abc import Callable, Mapping
from typing import Any

_HARMLESS_BASES: tuple[object, ...] = (object, tuple, abc.ABC, typing.Generic, typing.Protocol)

# Fields of built-in exceptions that are not copied. The constructors of Unicode errors and groups set theirs from the arguments,
# and AttributeError.obj can be large.
_SKIPPED_EXCEPTION_FIELDS = frozenset({"encoding", "object", "start", "end", "reason", "message", "exceptions", "obj"})


def type_name(cls: type) -> str:
    return qualified_name(cls.__module__, cls.__qualname__)


def qualified_name(module: str, qualname: str) -> str:
    return qualname if module == "builtins" else f"{module}.{qualname}"


def text_of(convert: Callable[[object], str], value: object) -> str:
    """Returns str(value) or repr(value), or a placeholder if that fails."""
    try:
        return str.__str__(convert(value))
    except BaseException:
        return f"<unprintable {type_name(type(value))}>"


def has_finalizer(cls: type) -> bool:
    return any("__del__" in vars(base) for base in cls.__mro__)


def is_plain_class(cls: type, is_own: Callable[[type], bool]) -> bool:
    """Reports whether an instance of cls can be rebuilt from its attributes, and runs no code when it is discarded."""
    return not has_finalizer(cls) and all(base in _HARMLESS_BASES or is_own(base) for base in cls.__mro__)


def are_data_attributes(attributes: Mapping[Any, object]) -> bool:
    """Refuses callables and special names. For example, numpy reads memory at the address in an __array_interface__."""
    return all(type(name) is str and not name.startswith("__") and not callable(value) for name, value in attributes.items())


def slots_of(cls: type) -> dict[str, Any]:
    """Returns the descriptors of the __slots__ of cls, and of the fields of the built-in exceptions among its bases."""
    slots = {}
    for base in reversed(cls.__mro__):
        is_builtin = base.__module__ == "builtins"
        if is_builtin or "__slots__" in vars(base):
            for name, member in vars(base).items():
                if type(member) is types.MemberDescriptorType and not name.startswith("__"):
                    if not (is_builtin and name in _SKIPPED_EXCEPTION_FIELDS):
                        slots[name] = member
    return slots


def _attributes_of(value: object) -> dict[str, object]:
    attributes = {}
    with contextlib.suppress(AttributeError):  # It has only slots.
        attributes.update(object.__getattribute__(value, "__dict__"))
    attributes.pop("__orig_class__", None)  # typing adds this to the instance that Box[int]() creates.
    for name, slot in slots_of(type(value)).items():
        with contextlib.suppress(AttributeError):  # The slot is empty.
            # Built-in exceptions return None for an empty field, but print a field that was set to None.
            if (field := slot.__get__(value)) is not None or slot.__objclass__.__module__ != "builtins":
                attributes[name] = field
    return attributes


def split_own_object(value: object, is_own: Callable[[type], bool]) -> tuple[Any, ...] | None:
    cls = type(value)
    attributes = _attributes_of(value)
    if not is_plain_class(cls, is_own) or not are_data_attributes(attributes):
        return None
    items = tuple.__iter__(value) if isinstance(value, tuple) else ()
    return "object", cls.__module__, cls.__qualname__, attributes, *items


def split_exception(error: BaseException, try_add: Callable[[object], bool]) -> tuple[Any, ...]:
    """Returns the node of an exception. try_add reports whether a value has a safe form."""
    args = (error.message, list(error.exceptions)) if isinstance(error, BaseExceptionGroup) else error.args
    attributes = _attributes_of(error)
    notes = attributes.get("__notes__")
    return (
        "exception",
        str(type(error).__module__),
        type(error).__qualname__,
        text_of(str, error),
        tuple(arg if try_add(arg) else text_of(repr, arg) for arg in args),
        {name: value for name, value in attributes.items() if are_data_attributes({name: value}) and try_add(value)},
        *(text_of(str, note) for note in (notes if isinstance(notes, (list, tuple)) else ())),
    )
