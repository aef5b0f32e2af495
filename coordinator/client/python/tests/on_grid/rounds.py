"""Repeats a map of two trivial calls. The arguments are a package that the PCs get, and the rounds after which Go measures."""

import importlib
import sys
import time
from pathlib import Path

import idlegrid

package = importlib.import_module(sys.argv[1])
stops = [int(text) for text in sys.argv[2:]]
paused = Path("../paused")

with idlegrid.Executor() as grid:
    for n in range(1, stops[-1] + 1):
        assert list(grid.map(lambda x: x + 1, [n, -n])) == [n + 1, 1 - n]
        if n in stops:
            paused.touch()
            while paused.exists():
                time.sleep(0.01)
