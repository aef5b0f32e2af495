"""Make unbuffered standard output and error write all their data.

Freezing a process ends its write to a full pipe early. With PYTHONUNBUFFERED, Python ignores that and drops the rest of the text.

Python 3.6 and later run this at every start, so it imports only built-in modules.
"""

import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


def _complete_writes(file: "Any") -> None:
    write_once, view = file.write, memoryview  # Global names may be gone while Python exits.

    def write(_file: object, data: bytes) -> "int | None":
        written: "int | None" = write_once(data)
        while written and written < view(data).nbytes:
            more = write_once(view(data).cast("B")[written:])
            if not more:  # The program has made the stream non-blocking.
                break
            written += more
        return written

    file.write = write.__get__(file)  # A plain function would be bound again if a program kept it in a class.


for _stream in sys.stdout, sys.stderr:
    if type(getattr(_stream, "buffer", None)).__name__ == "FileIO":
        _complete_writes(_stream.buffer)
