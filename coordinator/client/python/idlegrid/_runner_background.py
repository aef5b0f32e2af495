"""Handles the processes that a unit's calls leave running. It travels with each job.

The sandbox waits briefly for such processes after the runner has exited, and reports those that it must kill.
"""

import contextlib
import os
import signal
import sys
import time
import warnings
from pathlib import Path

POLL_SECONDS = 0.01
RESOURCE_TRACKERS = ("multiprocessing.resource_tracker", "joblib.externals.loky.backend.resource_tracker", "loky.backend.resource_tracker")


def stop_pool_workers() -> None:
    """Stop the workers of open pools. A script does that when it exits, but the runner skips Python's exit handlers."""
    multiprocessing = sys.modules.get("multiprocessing")
    if multiprocessing is None:
        return
    for name in RESOURCE_TRACKERS:  # They would report the pools' semaphores as leaked.
        if pid := getattr(getattr(sys.modules.get(name), "_resource_tracker", None), "_pid", None):
            with contextlib.suppress(OSError):  # It has ended already.
                os.kill(pid, getattr(signal, "SIGKILL", signal.SIGTERM))
    for child in multiprocessing.active_children():
        if child.daemon or not isinstance(child, multiprocessing.Process):  # Pools use a context's own class of processes.
            child.terminate()


def is_in_linux_sandbox(start_folder: Path) -> bool:
    """Only there does /proc list nothing but the sandbox and the unit's processes."""
    return sys.platform == "linux" and os.getppid() == 1 and start_folder == Path("/work")


def has_other_processes() -> bool:
    return any(name.isdecimal() and int(name) not in (1, os.getpid()) for name in os.listdir("/proc"))


def outlive_other_processes() -> bool:
    """Fork. Return False in the parent, which must exit, and True in the child once it is the unit's last process.

    The runner cannot wait itself, because many helpers end only when its pipes close.
    """
    warnings.simplefilter("ignore")  # Python warns of a fork if a call has left a thread.
    if sys.platform != "linux" or os.fork() > 0:
        return False
    null = os.open(os.devnull, os.O_RDWR)
    for descriptor in {int(name) for name in os.listdir("/proc/self/fd")} - {2}:
        os.dup2(null, descriptor)
    while has_other_processes():
        time.sleep(POLL_SECONDS)
    return True
