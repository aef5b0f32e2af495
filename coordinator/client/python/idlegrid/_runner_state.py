"""Gives the process on a PC the caller's global state. It travels with each job; _state.py records the state."""

import builtins
import contextlib
import dataclasses
import hashlib
import importlib
import io
import logging
import os
import random
import sys
import tempfile
import time
import types
from collections.abc import Callable, Iterator
from pathlib import Path, PurePath
from types import FunctionType, SimpleNamespace
from typing import Any

# Larger values are compared only by their type.
MAX_COMPARED_PARTS = 2000
MAX_COMPARED_BYTES = 64 << 10

# The PCs use UTF-8, which reads text in these encodings correctly.
UTF8_ENCODINGS = ("utf-8", "ascii")

# From Python 3.15, a module holds an object of this type for each name of a lazy import, until that name is first used.
LAZY_IMPORT: type | None = getattr(types, "LazyImportType", None)

State = dict[str, Any]


@contextlib.contextmanager
def applied(state: State, load: Callable[[str], Any]) -> Iterator[None]:
    """Set the variables, the time zone, the encoding and the modules' attributes for a block. load returns the stored value with a key."""
    with contextlib.ExitStack() as undo:
        for name, value in state["variables"].items():
            undo.callback(_set_variable, name, os.environ.get(name))
            _set_variable(name, value)
        if "TZ" not in state["variables"]:
            _set_time_zone(state["zone"], state["offsets"])
        elif sys.platform != "win32":
            time.tzset()
        if state["encoding"] not in UTF8_ENCODINGS:
            _set_default_encoding(state["encoding"], undo)
        for name in state["modules"]:
            with contextlib.suppress(Exception):  # A call that needs the module imports it again, and reports the error.
                importlib.import_module(name)
        for module, name, value in load(state["attributes"]) if state["attributes"] else ():
            if module not in sys.modules:
                importlib.import_module(module)
            namespace = vars(sys.modules[module])
            undo.callback(namespace.update, {name: namespace[name]} if name in namespace else {})
            undo.callback(namespace.__delitem__, name)
            namespace[name] = value
        yield


def _set_variable(name: str, value: str | None) -> None:
    if value is None:
        os.environ.pop(name, None)
    else:
        os.environ[name] = value


class _Open:
    """Replaces the built-in open. Like that function, it is pickled by name, and does not become a method of a class that holds it."""

    def __init__(self, function: Callable[..., Any]) -> None:
        self._function, self.__module__, self.__name__, self.__qualname__ = function, "io", "open", "open"

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        return self._function(*args, **kwargs)

    def __reduce__(self) -> str:
        return self.__name__


def _set_default_encoding(default: str, undo: contextlib.ExitStack) -> None:
    """Python takes the encoding of text files from the locale, but Linux has no locales with the code pages of Windows."""
    original = open

    def text_encoding(encoding: str | None, stacklevel: int = 2) -> str:  # pathlib, gzip, tempfile and others call this.
        return default if encoding is None or encoding == "locale" else encoding

    def open_file(file: Any, mode: str = "r", buffering: int = -1, encoding: str | None = None, *args: Any, **kwargs: Any) -> Any:
        return original(file, mode, buffering, encoding if "b" in mode else text_encoding(encoding), *args, **kwargs)

    replacement = _Open(open_file)
    for module, name, function in ((builtins, "open", replacement), (io, "open", replacement), (io, "text_encoding", text_encoding)):
        undo.callback(setattr, module, name, getattr(module, name))
        setattr(module, name, function)


def _set_time_zone(zone: bytes, offsets: dict[int, int]) -> None:
    """zone is a TZif file, and offsets has the caller's offset from UTC at some times."""
    if sys.platform != "win32":
        path = Path(tempfile.gettempdir(), f"zone-{hashlib.sha256(zone).hexdigest()[:16]}")
        path.write_bytes(zone)
        os.environ["TZ"] = f":{path}"
        time.tzset()
    elif any(offsets.values()):  # Windows cannot load a zone, but the PC's own is probably the caller's.
        os.environ.pop("TZ", None)
        importlib.import_module("ctypes").cdll.ucrtbase._tzset()
    if any(time.localtime(moment).tm_gmtoff != offset for moment, offset in offsets.items()):
        print("idlegrid: [may-differ] a PC cannot use your time zone, so its local times differ; pass tzinfo to datetime", file=sys.stderr)


def configure_logging(state: State) -> None:
    """Set the caller's levels. A logger that has handlers only there gets them for the standard streams."""
    logging.disable(state["disabled_level"])
    for name, level, propagate, handlers in state["loggers"]:
        logger = logging.getLogger(name)
        logger.setLevel(level)
        for stream, (handler_level, *format_arguments) in () if logger.handlers else handlers.items():
            logger.propagate = propagate
            handler = logging.StreamHandler(getattr(sys, stream))
            handler.setLevel(handler_level)
            handler.setFormatter(logging.Formatter(*format_arguments))
            logger.addHandler(handler)


def seed_generators(seeds: dict[str, bytes], position: int) -> None:
    """Seed the global generators for the call at a position of its map. A library that is imported later seeds itself."""

    def seed_of(module: str) -> bytes:
        return hashlib.sha256(b"%s %d %s" % (module.encode(), position, seeds.get(module, seeds[""]))).digest()

    random.seed(int.from_bytes(seed_of("random"), "little"))
    if numpy_random := sys.modules.get("numpy.random"):
        numpy_random.seed(memoryview(seed_of("numpy.random")).cast("I").tolist())
    if manual_seed := getattr(sys.modules.get("torch"), "manual_seed", None):
        manual_seed(int.from_bytes(seed_of("torch")[:7], "little"))


def digest_attributes(modules: dict[str, list[str]]) -> dict[str, str]:
    """Return a digest of each listed attribute that is equal in processes where it has the same data."""
    loaded = {module: vars(sys.modules[module]) for module in modules if module in sys.modules}
    return {f"{module}.{name}": _digest(namespace.get(name), module) for module, namespace in loaded.items() for name in modules[module]}


def _digest(root: Any, module: str) -> str:
    remaining = MAX_COMPARED_PARTS
    if type(root) is LAZY_IMPORT:  # The caller has used this name already.
        with contextlib.suppress(Exception):  # The digests then differ, and a call that needs the name reports the error.
            root = root.resolve()

    def describe(value: Any, depth: int) -> str:
        nonlocal remaining
        kind = type(value)
        if (remaining := remaining - 1) < 0 or depth > 20:
            raise OverflowError
        if issubclass(kind, PurePath) or kind is str and os.path.isabs(value):  # The project is in another folder on a PC.
            return "path"
        if kind in (type(None), bool, int, str, bytes):
            return hex(value) if kind is int else ascii(value[:MAX_COMPARED_BYTES] if kind in (str, bytes) else value)
        if issubclass(kind, float):  # Systems may round differently.
            return f"{value:.12g}"
        if issubclass(kind, (list, tuple)):
            return str([describe(item, depth + 1) for item in value])
        if issubclass(kind, (set, frozenset, dict)):
            return str(sorted(describe(item, depth + 1) for item in (value.items() if issubclass(kind, dict) else value)))
        if kind.__module__ == "numpy" and hasattr(kind, "tolist") and value.size <= MAX_COMPARED_PARTS:
            return describe(value.tolist(), depth + 1)
        if kind is FunctionType:
            return str(value.__qualname__)
        is_local = (value if issubclass(kind, type) else kind).__module__.partition(".")[0] == module.partition(".")[0]
        if is_local or kind is SimpleNamespace or dataclasses.is_dataclass(kind):
            return describe({k: v for k, v in getattr(value, "__dict__", {}).items() if not str(k).startswith("_")}, depth + 1)
        return "" if kind.__module__ != "datetime" else repr(value)

    try:
        text = describe(root, 0)
    except OverflowError:
        text = type(root).__name__
    return hashlib.sha256(text.encode(errors="replace")).hexdigest()[:16]
