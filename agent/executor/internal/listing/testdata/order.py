"""Print the names in the working directory as each way of listing gives them, one way on each line."""

import glob
import os
import sys
from pathlib import Path
from typing import Any

ways: Any = [
    os.listdir(),
    os.listdir(b"."),
    os.listdir(os.open(".", os.O_RDONLY)),
    [entry.name for entry in os.scandir()],
    [entry.name for entry in os.scandir(b".")],
    next(os.walk("."))[2],
    next(os.fwalk("."))[2],
    glob.glob("*"),
    Path().iterdir(),
    Path().glob("*"),
    Path().rglob("*"),
]
for names in ways:
    sys.stdout.buffer.write(b"/".join(map(os.fsencode, names)) + b"\n")
