"""Finds the values in pickled calls that may be passwords. gridctl judges those that do not come from the environment."""

import functools
import os
import pickle
import re
import sys
import traceback
from collections import defaultdict
from collections.abc import Iterator, Mapping
from types import ModuleType
from typing import Any, NamedTuple

from ._imports import is_library_file
from ._scripts import Script

# A value of MIN_SECRET_LENGTH is unlikely to occur by chance. A shorter one counts only as a whole string, and with a secret name.
MIN_WHOLE_LENGTH, MIN_SECRET_LENGTH = 4, 8
# Larger dictionaries hold data, and longer values are cut.
MAX_SETTINGS, MAX_SETTING_LENGTH = 100, 1000
# Each map or submit reads this many variables of the script's classes, objects, dictionaries and submodules.
MAX_NESTED_VARIABLES = 300

# A URL with a password, in the bytes of a pickle. It captures the user and the host.
_LOGIN = re.compile(rb"://([\w.%+-]*):(?:(?![${<%])|(?=%\d))[!-.0-?A-~\xa0-\xff]+@([\w.-]+)")
_PASSWORD_PARAMETER = re.compile(r"(password|pwd)=", re.I)
# A careful script removes a password from its environment when it reads it.
_FIRST_ENVIRON = dict(os.environ)


class Secret(NamedTuple):
    """A value that may be private, as the request describe takes it."""

    name: str
    reason: str
    code: str = ""  # If set, the value is private only if gridctl finds a password in this Python code.


class SecretNames(NamedTuple):
    """gridctl's regular expressions for the names of credentials."""

    secret: str
    vague: str  # Libraries use these names too, so they do not count as keys or attributes.
    harmless: str


class SecretFinder:
    """Serves one map or submit."""

    def __init__(self, environ: dict[str, str], names: SecretNames) -> None:
        self._environ, self._names = _FIRST_ENVIRON | environ, names
        # The values that could be passed without their names, by their bytes in a pickle.
        self._in_environ = [(_pickled(value), name) for name, value in self._environ.items() if _may_be_secret(names, name, value)]
        self._in_script = [(_pickled(value), name, value) for name, value in _script_variables(names) if _may_be_secret(names, name, value)]
        self._from_environ: set[str] = set()
        self._settings: defaultdict[str, set[str]] = defaultdict(set)  # the first values of each name
        self._logins: dict[str, str] = {}  # by user and host
        self._harmless_keys: set[object] = set()

    def search(self, pickled: bytes) -> None:
        self._from_environ.update(name for data, name in self._in_environ if data in pickled)
        for data, name, value in self._in_script:
            if data in pickled:
                self._settings[name].add(value)
        for login in _LOGIN.finditer(pickled) if b"://" in pickled else ():
            self._logins[(login[1] + b"@" + login[2]).decode()] = login[0].decode(errors="replace")

    def check(self, items: dict[object, object]) -> None:
        """Look at a pickled dictionary. That may also hold keyword arguments, global variables or an object's attributes."""
        if dict.__len__(items) <= MAX_SETTINGS and not self._harmless_keys.issuperset(dict.keys(items)):  # Run no code of a subclass.
            for key, value in dict.items(items):
                if type(key) is str and _is_secret_name(self._names, key):
                    if isinstance(value, (str, bytes)) and len(self._settings[key]) < MAX_SETTINGS:
                        self._settings[key].add(str.__str__(value) if isinstance(value, str) else value.decode("latin-1"))
                elif len(self._harmless_keys) < MAX_SETTINGS**2:
                    self._harmless_keys.add(key)

    def check_text(self, text: str) -> None:
        """Look at a pickled string, which may be a connection string."""
        if len(text) <= MAX_SETTING_LENGTH and _PASSWORD_PARAMETER.search(text):
            self.check({"connection_string": text})

    def found(self, function: str, scripts: list[Script]) -> Iterator[Secret]:
        """Yield the findings so far, and the code and variables of some functions, which no sent file has."""
        for name in self._from_environ:
            yield Secret(name, f"{function} or its arguments hold the value of this environment variable")
        settings = {(name, value) for name, values in self._settings.items() for value in values}
        settings.update(*(script.variables for script in scripts))
        parts = [(name, f"a value that goes with {function}", f"{name} = {value[:MAX_SETTING_LENGTH]!r}") for name, value in settings]
        parts += [(name, f"a URL that goes with {function}", login) for name, login in self._logins.items()
                  if not any(login in self._environ[variable] for variable in self._from_environ)]
        for name, reason, code in [*parts, *((script.name, "a function", script.text) for script in scripts)]:
            for variable in self._from_environ:  # Its value is reported, and accepted, only under its own name.
                code = code.replace(repr(self._environ[variable])[1:-1], "{}")
            if code:
                yield Secret(name, reason, code)


@functools.lru_cache(maxsize=4096)
def _is_secret_name(names: SecretNames, name: str) -> bool:
    return len(name) < MAX_SETTINGS and bool(re.search(names.secret, name))


@functools.lru_cache(maxsize=4096)
def _may_be_secret(names: SecretNames, name: str, value: str) -> bool:
    """Judge a variable. A value that is a file's path, as in GOOGLE_APPLICATION_CREDENTIALS, is no secret."""
    has_name = len(value) >= MIN_WHOLE_LENGTH and _is_secret_name(names, name) or len(value) >= MIN_SECRET_LENGTH and re.search(names.vague, name)
    is_secret = has_name and not re.search(names.harmless, name) or _LOGIN.search(value.encode(errors="replace"))
    return bool(is_secret) and not (os.path.isabs(value) and os.path.exists(value))


def _pickled(value: str) -> bytes:
    """Return the bytes that show a value in a pickle. Those of a short one include the start and length of a string."""
    data = value.encode(errors="surrogatepass")
    return data if len(value) >= MIN_SECRET_LENGTH else pickle.SHORT_BINUNICODE + bytes([len(data)]) + data


def _script_variables(names: SecretNames) -> Iterator[tuple[str, str]]:
    """Yield the string variables of the main script, its own modules and its running functions, and of the nearest settings in those."""
    in_main = vars(sys.modules["__main__"]).copy()
    modules = {id(value): value for value in in_main.values() if _is_users_module(value)}
    holders: list[Mapping[Any, object]] = [in_main, *(vars(module).copy() for module in modules.values()), *_local_variables(names)]
    seen, room = set(modules), MAX_NESTED_VARIABLES
    for holder in holders:  # The list grows.
        for name, value in holder.items():
            if type(value) is str:
                if type(name) is str and len(value) <= MAX_SETTING_LENGTH:
                    yield name, value
            elif room and id(value) not in seen and 0 < len(members := _members_of(value)) <= min(room, MAX_SETTINGS):
                seen.add(id(value))
                holders.append(members.copy())
                room -= len(members)


def _local_variables(names: SecretNames) -> Iterator[dict[str, object]]:
    """Yield the variables of the user's running functions that have a suspicious one. Before Python 3.13, reading them keeps them alive."""
    for frame, _ in traceback.walk_stack(sys._getframe()):
        code = frame.f_code
        variables = () if is_library_file(code.co_filename) else (*code.co_varnames, *code.co_cellvars, *code.co_freevars)
        if any(_may_be_secret(names, name, "x" * MIN_SECRET_LENGTH) for name in variables):
            yield dict(frame.f_locals)


def _members_of(value: Any) -> dict[Any, object]:
    """Return the items of a dictionary, or the variables of one of the user's modules, classes or objects."""
    if type(value) is dict:
        return value
    name: Any = vars(value if type(value) is type else type(value)).get("__module__")
    if not (_is_users_module(value) or type(name) is str and (name == "__main__" or _is_users_module(sys.modules.get(name)))):
        return {}
    try:
        members: dict[Any, object] = object.__getattribute__(value, "__dict__")
    except Exception:  # An object with slots has no dictionary, and a proxy may raise anything.
        return {}
    return members if type(members) is dict or type(value) is type else {}


def _is_users_module(value: object) -> bool:
    return type(value) is ModuleType and type(file := vars(value).get("__file__")) is str and not is_library_file(file)
