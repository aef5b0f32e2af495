"""Recognises the process's environment variables among pickled objects, because they may hold passwords."""

import gc
import os
import re
from collections.abc import Container
from types import MappingProxyType

# The objects that hold the environment, by id(), and their names in the module os. posix.environ is environ._data.
ENVIRON_NAMES = {id(os.environ): "environ", id(vars(os.environ)["_data"]): "environ._data"}
if os.supports_bytes_environ:
    ENVIRON_NAMES[id(os.environb)] = "environb"

# Fewer variables than this were probably chosen one by one.
MIN_COPIED_VARIABLES = 5
# A shorter value may occur in other data by chance.
MIN_SECRET_LENGTH = 8
# A larger pickle holds arrays or tables, so only its whole strings are compared with the variables.
MAX_SEARCHED_BYTES = 16 << 20

_SECRET_NAME = re.compile(r"(PASSWORD|PASSWD|_PASS|_PWD|SECRET|TOKEN|KEY|CREDENTIALS?|DATABASE_URL|CONNECTION_STRING)$", re.IGNORECASE)


def mapping_behind(proxy: MappingProxyType[object, object]) -> object:
    return gc.get_referents(proxy)[0]


def may_show_environ(obj: object) -> bool:
    """Report whether obj is a read-only proxy that could read the environment. cloudpickle would copy its items."""
    return type(obj) is MappingProxyType and (type(mapping := mapping_behind(obj)) is not dict or id(mapping) in ENVIRON_NAMES)


class EnvironUse:
    """Records which names and values of variables occur in pickles."""

    def __init__(self) -> None:
        self._variables = dict(os.environ)
        texts = [text for name, value in self._variables.items() for text in (name, name.lower(), value, f"{name}={value}")]
        self.texts: dict[type, Container[object]] = {str: set(texts), bytes: set(map(os.fsencode, texts))}
        self.max_length = 4 * max(map(len, texts), default=0)  # in UTF-8; longer data need not be hashed
        self.found: set[str] = set()
        self.is_referenced = False
        self.is_replaced = False  # by the environment of the PC
        self._secrets = {name: value for name, value in self._variables.items() if len(value) >= MIN_SECRET_LENGTH and _SECRET_NAME.search(name)}

    def search(self, pickled: bytes) -> None:
        """Find the variables inside longer strings, such as a password in a URL, or the whole environment as JSON."""
        if len(pickled) <= MAX_SEARCHED_BYTES:
            may_have_copy = b"PATH" in pickled and os.fsencode(self._variables.get("PATH", "")) in pickled
            texts = [*self._variables, *self._variables.values()] if may_have_copy else self._secrets.values()
            self.found.update(text for text in texts if os.fsencode(text) in pickled)

    def secret_names(self, sent: Container[str]) -> list[str]:
        """Return the variables that are named like credentials and whose values were pickled, except for those that are sent anyway."""
        return sorted(name for name, value in self._secrets.items() if value in self.found and name not in sent)

    def read_names(self) -> list[str]:
        """Return the variables that calls may read through a pickled reference. Shells set _, which is also a name in Python."""
        return sorted(self.found.intersection(self._variables) - {"_"}) if self.is_referenced else []

    def copied_names(self, sent: Container[str]) -> list[str]:
        """Return the variables in a pickled copy of the environment, except for those that are sent anyway."""
        unsent = {name: value for name, value in self._variables.items() if name not in sent}
        names = sorted(name for name, value in unsent.items()
                       if {name, value} <= self.found or {name.lower(), value} <= self.found or f"{name}={value}" in self.found)
        return names if len(names) >= min(MIN_COPIED_VARIABLES, len(unsent)) else []
