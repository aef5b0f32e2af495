"""Print what a program can observe of os.listdir and os.scandir, apart from the order."""

import sys

print(sorted(name for name in sys.modules if not name.startswith("_idlegrid")))

import copy
import inspect
import os
import pickle
import shutil
from pathlib import Path
from typing import Any

os.makedirs("d/sub")
Path("d/file").touch()
descriptor = os.open("d", os.O_RDONLY)

functions: Any = [os.listdir, os.scandir]
for function in functions:
    print(function, function.__name__, function.__doc__, function in os.supports_fd, pickle.dumps(function))
    print(pickle.loads(pickle.dumps(function)) is function, copy.deepcopy(function) is function)
    print(type("Accessor", (), {"function": function})().function is function)
    print(sorted(map(repr, function())))
    for argument in "d", b"d", Path("d"), None, descriptor, descriptor, "missing", "d/file", "", "\0", 1.5:
        try:
            listed = function(path=argument)
        except (OSError, TypeError, ValueError) as error:
            print(repr(error), error)
        else:
            print(type(listed).__name__, sorted(map(repr, listed)))
print(inspect.signature(os.listdir))

open_files = len(os.listdir("/proc/self/fd"))
with os.scandir("d") as entries:
    print(iter(entries) is entries, type(next(entries)))
with os.scandir("d") as unread:
    pass
print(list(entries), list(unread), len(os.listdir("/proc/self/fd")) - open_files)

shutil.rmtree("d")
print(shutil.rmtree.avoids_symlink_attacks)


class ListsAtExit:
    def __del__(self) -> None:
        print(os.listdir(), list(os.scandir()))


Path("last").touch()
at_exit = ListsAtExit()
