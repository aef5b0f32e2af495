"""Rebuilds exceptions and instances of the user's own classes, without running their constructors."""

import contextlib
import enum
import functools
import pickle
import sys
import traceback
import types
from collections.abc import Callable
from pathlib import Path
from typing import Any

from ._decode_rules import NO_FIELDS, Rule, require
from ._encode_objects import are_data_attributes, has_finalizer, is_plain_class, qualified_name, slots_of
from ._progress import printable

_MAX_QUOTED_LENGTH = 300
_MAX_COLUMN = 1_000_000


def quote(text: str) -> str:
    """Shortens text from a PC and escapes its control characters, for use in a message."""
    return "".join(char if char.isprintable() else ascii(char)[1:-1] for char in text[:_MAX_QUOTED_LENGTH])


class UntrustedResultError(Exception):
    """A result contains a type that could run code on this machine when it is loaded.

    path is the file in which the result's pickle was saved, or None.
    """

    path: Path | None = None
    pickled: bytes | None = None

    def load(self) -> Any:
        """Return the result after all. Like trust_results, this lets the PC that computed it run code on this machine."""
        if self.pickled is None:
            raise self
        return pickle.loads(self.pickled)

    @classmethod
    def for_type(cls, name: str) -> "UntrustedResultError":
        return cls(
            f"the result contains a value of type {quote(name)}, and loading it could run code from the PC that computed it. "
            "Convert it, for example to a tuple, dict, numpy array or a table with numpy columns, or pass trust_results=True"
        )


class RemoteError(Exception):
    """Stands in for an exception whose class cannot be rebuilt on this machine."""

    def __init__(self, name: str, message: str) -> None:
        super().__init__(name, message)
        self.name = name
        self.message = message

    def __str__(self) -> str:
        return f"{self.name}: {self.message}" if self.message else self.name


class ObjectBuilder:
    """Provides the rules for the nodes that name a class."""

    def __init__(self, find_own_class: Callable[[str, str], type | None], in_exception: bool) -> None:
        self.find_own_class = find_own_class
        self.in_exception = in_exception

    def rule(self, tag: str) -> Rule | None:
        if tag == "object":
            return Rule(self.build_object, (str, str, dict), object, NO_FIELDS)
        if tag == "enum":
            return Rule(self.build_enum, (str, str, str | int))
        if tag == "exception" and self.in_exception:
            return Rule(self.build_exception, (str, str, str, tuple, dict), str)
        return None

    def unavailable(self, module: str, qualname: str) -> str:
        """Refuses a result with an instance of this class. An exception is still useful with a placeholder for it."""
        name = qualified_name(module, qualname)
        if not self.in_exception:
            raise UntrustedResultError.for_type(name)
        return f"<{name} object>"

    def build_object(self, module: str, qualname: str, attributes: dict[str, Any], *items: Any) -> object:
        def is_own(base: type) -> bool:
            return base.__module__ == module or self.find_own_class(base.__module__, base.__qualname__) is not None

        cls: Any = self.find_own_class(module, qualname)
        if cls is None or not is_plain_class(cls, is_own):
            return self.unavailable(module, qualname)
        if any(hides_template(cls, name) and value != getattr(cls, name) for name, value in attributes.items()):
            return self.unavailable(module, qualname)
        return new_instance(cls, attributes, items)

    def build_enum(self, module: str, qualname: str, member: Any) -> object:
        cls = self.find_own_class(module, qualname)
        if cls is None or not issubclass(cls, enum.Enum):
            return self.unavailable(module, qualname)
        return cls(member) if issubclass(cls, enum.Flag) else cls.__members__[member]

    def build_exception(
        self, module: str, qualname: str, message: str, args: tuple[Any, ...], attributes: dict[str, Any], *notes: str
    ) -> Exception:
        message = printable(message)
        error: Exception = RemoteError(quote(qualified_name(module, qualname)), message)
        with contextlib.suppress(Exception):  # The stand-in remains.
            cls = self.find_own_class(module, qualname) or _imported_class(module, qualname)
            require(issubclass(cls, Exception) and not has_finalizer(cls), "not a plain exception")
            # Through a format string, code that formats the exception could reach any object of this process.
            attributes = {name: value for name, value in attributes.items() if not hides_template(cls, name)}
            if any("__str__" in vars(base) or "__repr__" in vars(base) for base in cls.__mro__ if base.__module__ != "builtins"):
                cls, attributes = _with_fixed_text(cls), attributes | {"_remote_text": message}
            error = _rebuild_exception(cls, tuple(printable(arg) if type(arg) is str else arg for arg in args), attributes)
        if notes:
            object.__getattribute__(error, "__dict__")["__notes__"] = list(map(printable, notes))
        return error


def new_instance(cls: Any, attributes: dict[str, Any], items: tuple[Any, ...]) -> object:
    """Builds an instance of a plain class."""
    if issubclass(cls, tuple):
        require(len(items) == len(getattr(cls, "_fields", items)), "wrong number of items for a named tuple")
        instance = tuple.__new__(cls, items)
    else:
        require(not items, "items for a class that is not a tuple")
        instance = object.__new__(cls)
    _set_attributes(instance, attributes)
    return instance


@functools.cache
def _with_fixed_text(cls: type) -> type:
    """Returns a subclass that prints the message from the PC, so that the class's own formatting never sees forged attributes."""
    return type(cls.__name__, (cls,), {
        "__module__": cls.__module__, "__qualname__": cls.__qualname__,
        "__reduce__": lambda self: (_unpickle_with_fixed_text, (cls, self.args, vars(self))),
        "__str__": lambda self: self._remote_text, "__repr__": lambda self: f"{cls.__name__}({self._remote_text!r})",
    })


def _unpickle_with_fixed_text(cls: type, args: tuple[Any, ...], attributes: dict[str, Any]) -> Exception:
    error = _rebuild_exception(_with_fixed_text(cls), args, {"_remote_text": ""})
    vars(error).update(attributes)
    return error


def hides_template(cls: type, name: str) -> bool:
    """Reports whether an attribute of this name would replace a format string of the class. A field's default is not one."""
    if name in getattr(cls, "__dataclass_fields__", ()):
        return False
    return any(type(vars(base).get(name)) is str and "{" in vars(base)[name] for base in cls.__mro__)


def _set_attributes(instance: object, attributes: dict[str, Any]) -> None:
    """Stores attributes without calling __setattr__ or a property."""
    require(are_data_attributes(attributes), "invalid attributes")
    slots = slots_of(type(instance))
    for name, value in attributes.items():
        if name in slots:
            slots[name].__set__(instance, value)
        else:
            object.__getattribute__(instance, "__dict__")[name] = value


def _imported_class(module: str, qualname: str) -> Any:
    """Looks up a name without importing anything, and without the hooks that lazy modules use."""
    found: Any = sys.modules[module]
    require(issubclass(type(found), types.ModuleType), "not a module")
    namespace = object.__getattribute__(found, "__dict__")
    for name in qualname.split("."):
        found = namespace[name]
        require(issubclass(type(found), type), "not a class")
        namespace = vars(found)
    return found


def _rebuild_exception(cls: Any, args: tuple[Any, ...], attributes: dict[str, Any]) -> Exception:
    builtin = cls
    while builtin.__module__ != "builtins" or not isinstance(vars(builtin).get("__new__"), types.BuiltinFunctionType):
        builtin = builtin.__base__
    # Only groups need arguments here. OSError would choose a subclass by them.
    error: Exception = builtin.__new__(cls, *(args if issubclass(cls, BaseExceptionGroup) else ()))
    unicode_error: Any
    for unicode_error in (UnicodeDecodeError, UnicodeEncodeError, UnicodeTranslateError):
        if issubclass(cls, unicode_error):
            # Their __str__ relies on the types that __init__ checks, and some versions of Python do not check the position.
            unicode_error.__init__(error, *args)
            require(args[-3] >= 0, "negative position")
    vars(BaseException)["args"].__set__(error, args)
    if isinstance(error, ImportError):
        # To suggest a spelling, the traceback module would import the module, or the parent package, that these name.
        attributes.pop("name_from", None)
        if not str(attributes.get("name")).isidentifier():
            attributes.pop("name", None)
    if isinstance(error, SyntaxError) and attributes.get("filename") is not None:
        attributes["filename"] = f"<{quote(attributes['filename']).strip('<>')}>"  # IPython would show the local file of that name.
    _set_attributes(error, attributes)
    # A traceback underlines a syntax error up to this column.
    require(not isinstance(error, SyntaxError) or (error.end_offset or 0) <= _MAX_COLUMN, "column out of range")
    # A class may need an attribute that was dropped to print itself.
    str(error)
    traceback.format_exception_only(cls, error)
    return error
