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
SHUTDOWN_SECONDS = 10  # as long as the sandbox waits
PROCESS_EXECUTORS = ("concurrent.futures.process", "joblib.externals.loky.process_executor", "loky.process_executor")
RESOURCE_TRACKERS = ("multiprocessing.resource_tracker", "joblib.externals.loky.backend.resource_tracker", "loky.backend.resource_tracker")


def shut_down_pools() -> None:
    """Let open executors finish their work, and close pools and managers, as a script does when it exits.

    Only the unit's timeout limits process executors. Threads get SHUTDOWN_SECONDS, because a call cannot stop one that it has abandoned.
    """
    for name in PROCESS_EXECUTORS:
        if await_processes := getattr(sys.modules.get(name), "_python_exit", None):
            await_processes()
    steps = []
    if await_threads := getattr(sys.modules.get("concurrent.futures.thread"), "_python_exit", None):
        steps.append(await_threads)
    if run_finalizers := getattr(sys.modules.get("multiprocessing.util"), "_run_finalizers", None):
        steps.append(lambda: run_finalizers(0))
    if not steps:
        return
    import threading  # Most units do not need it.

    def run_steps() -> None:
        for step in steps:
            step()

    thread = threading.Thread(target=run_steps, daemon=True)  # If it hangs, it ends with the runner.
    thread.start()
    thread.join(SHUTDOWN_SECONDS)
    if thread.is_alive():
        os.write(2, b"idlegrid: [lost:processes] a call has left an executor whose work is not finished; make the call wait for it\n")


def stop_daemons() -> None:
    """Stop the processes of multiprocessing that would end with a script."""
    for name in RESOURCE_TRACKERS:  # They would report the pools' semaphores as leaked.
        if pid := getattr(getattr(sys.modules.get(name), "_resource_tracker", None), "_pid", None):
            with contextlib.suppress(OSError):  # It has ended already.
                os.kill(pid, getattr(signal, "SIGKILL", signal.SIGTERM))
    if multiprocessing := sys.modules.get("multiprocessing"):
        for child in multiprocessing.active_children():
            if child.daemon:
                child.terminate()


def is_in_linux_sandbox(start_folder: Path) -> bool:
    """Only there does /proc list nothing but the sandbox and the unit's processes."""
    return sys.platform == "linux" and os.getppid() == 1 and start_folder in (Path("/work"), Path("/out"))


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
