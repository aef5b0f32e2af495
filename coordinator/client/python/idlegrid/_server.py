"""The gridctl serve processes of this program, and their JSON-lines protocol."""

import contextlib
import itertools
import json
import os
import queue
import shutil
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from ._errors import GridError, RiskError

PROTOCOL = 1
LAST_EVENTS = ("answer", "checked", "closed", "error")
# Windows does not interrupt a wait for Ctrl-C, so long waits consist of steps of this length.
INTERRUPT_SECONDS = 0.2

Event = dict[str, Any]

_ids = itertools.count()
_processes: dict[object, "_Process"] = {}
_sharing = threading.Lock()  # guards _processes


def error_of(event: Event) -> GridError:
    """Convert an error event into an exception."""
    return RiskError(message_of(event), event["risks"]) if "risks" in event else GridError(message_of(event), event["kind"])


def message_of(event: Event) -> str:
    lines = []
    for problem in event.get("problems") or [event]:
        lines.append(": ".join(filter(None, [problem.get("field"), problem["message"]])))
        lines += ["hint: " + hint for hint in problem.get("hint", "").splitlines()]
    return "\n".join(lines)


def delete_scratch_file(path: Path) -> None:
    with contextlib.suppress(PermissionError):  # Windows refuses while the file is open. gridctl deletes any remains when it ends.
        path.unlink(missing_ok=True)


class Server:
    """One user's share of a gridctl process. All methods are thread-safe.

    Users with the same login share a process, because the coordinator accepts the connections of only 16 for each login.
    """

    def __init__(self, local: bool, context: str | None) -> None:
        program = shutil.which("gridctl")
        if program is None:
            raise GridError("gridctl is not on PATH\nhint: install it, and log in with gridctl login", "not_found")
        self._key = os.getpid(), program, local, context, _login_stamp()
        self._command = [program, "serve", *([f"--context={context}"] if context else [])]
        self._open: dict[str, str] = {}  # the request that closes each open handle at the end
        with _sharing:
            process = _processes.get(self._key)
            self._process = _processes[self._key] = process if process and not process.has_ended() else _Process(self._command, local)
            self.scratch = Path(tempfile.mkdtemp(dir=self._process.hello["scratch"]))
            self._process.users += 1
        self.cache = Path(self._process.hello["cache"])  # a folder that outlasts the process
        self.secret_names: dict[str, str] = self._process.hello["secret_names"]

    @property
    def cores(self) -> int:
        return self._process.cores

    def start(self, request: str, handler: Callable[[Event], None], **fields: object) -> str:
        """Open a handle and return its ID. The handler must not block. It always gets one of LAST_EVENTS in the end."""
        handle = str(next(_ids))
        self._open[handle] = "cancel" if fields.get("cancel_on_exit") else "detach"

        def receive(event: Event) -> None:
            if event["event"] in LAST_EVENTS:
                del self._open[handle]
            handler(event)

        if self._process.register(handle, receive):
            self.send(request, handle, **fields)
        return handle

    def send(self, request: str, handle: str, **fields: object) -> None:
        self._process.write({"request": request, "id": handle, **fields})

    def follow(self, request: str, **fields: object) -> Iterator[Event]:
        """Yield the events of a request, ending with the last one."""
        events: queue.SimpleQueue[Event] = queue.SimpleQueue()
        self.start(request, events.put, **fields)
        event: Event = {}
        while event.get("event") not in LAST_EVENTS:
            with contextlib.suppress(queue.Empty):
                yield (event := events.get(timeout=INTERRUPT_SECONDS))

    def ask(self, request: str, **fields: object) -> Event:
        """Return the answer to a request, or raise its error."""
        *_, event = self.follow(request, **fields)
        if event["event"] == "error":
            raise error_of(event)
        return event

    def ask_about(self, request: str, description: object) -> Event:
        """Return the answer to a request that takes its data in a JSON file."""
        descriptor, path = tempfile.mkstemp(prefix=request + "-", dir=self.scratch)
        try:
            with open(descriptor, "w", encoding="ascii") as file:
                file.write(json.dumps(description))
            return self.ask(request, path=path)
        finally:
            delete_scratch_file(Path(path))

    def ask_user(self, offer: Path) -> None:
        """Let another gridctl ask on this process's terminal about the file of a request offer."""
        if subprocess.run([*self._command, f"--ask={offer}"], stdout=subprocess.DEVNULL).returncode:
            raise GridError("the calls were not sent, because the question about the folder's files has failed", "cancelled")

    def close(self) -> None:
        """Cancel this user's unnamed jobs, and delete its scratch folder. gridctl ends with its last user."""
        with _sharing:
            self._process.users -= 1
            is_last = self._process.users == 0
            if is_last and _processes.get(self._key) is self._process:
                del _processes[self._key]
        if is_last:
            return self._process.close()
        unfinished = self._open.copy()
        for handle, request in unfinished.items():
            self.send(request, handle)
        if not unfinished:  # gridctl deletes any remains when it ends.
            shutil.rmtree(self.scratch, ignore_errors=True)


def _login_stamp() -> object:
    """Return a value that changes when a new gridctl might use another login."""
    home = os.path.expanduser("~/Library/Application Support" if sys.platform == "darwin" else "~/.config")
    base = os.environ.get("AppData" if os.name == "nt" else "XDG_CONFIG_HOME") or home
    folder = Path(os.environ.get("GRID_CONFIG") or Path(base, "gridctl")).absolute()
    stamps = []
    for path in [*folder.glob("*"), *folder.glob("contexts/*/*")]:
        with contextlib.suppress(FileNotFoundError):  # It was a temporary file.
            stamps += [(path, path.stat().st_mtime_ns)] if path.is_file() else []
    return os.environ.get("GRID_CONTEXT"), folder, frozenset(stamps)


class _Process:
    """Sends requests to gridctl and passes each event to the handler of its request."""

    def __init__(self, command: list[str], local: bool) -> None:
        self.users = 0  # guarded by _sharing
        command = command + ["--local"] * local
        # Its own session, or console on Windows, keeps Ctrl-C from reaching gridctl, which is still needed to cancel the jobs.
        self._process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True,
            creationflags=getattr(subprocess, "CREATE_NO_WINDOW", 0),
        )
        assert self._process.stdin and self._process.stdout
        self._input, self._output = self._process.stdin, self._process.stdout
        self._messages = ""  # the end of the output that is not part of the protocol
        self._events = self._read_events()
        self._handlers: dict[str, Callable[[Event], None]] = {}
        self._ended: Event | None = None
        self._lock = threading.Lock()  # guards the two fields above
        self._writing = threading.Lock()
        try:
            self.hello = self._read_hello()
        except BaseException:
            self.close()
            self._output.close()
            raise
        self.cores: int = self.hello["cores"]
        threading.Thread(target=self._dispatch, name="idlegrid-events", daemon=True).start()

    def has_ended(self) -> bool:
        return self._ended is not None or self._process.poll() is not None

    def register(self, handle: str, handler: Callable[[Event], None]) -> bool:
        """Return False, after passing an error to the handler, if gridctl has ended."""
        with self._lock:
            if self._ended:
                handler(self._ended)
                return False
            self._handlers[handle] = handler
            return True

    def write(self, request: dict[str, object]) -> None:
        line = json.dumps(request) + "\n"
        # If gridctl has ended, _dispatch reports that to every handler.
        with self._writing, contextlib.suppress(OSError, ValueError):
            self._input.write(line.encode())
            self._input.flush()

    def close(self) -> None:
        """End gridctl, which cancels the unnamed jobs and deletes the scratch folder."""
        with self._writing, contextlib.suppress(OSError):  # It has ended already.
            self._input.close()
        if os.name == "posix":  # A forked child of this process may keep the pipe open.
            self._process.terminate()
        self._process.wait()

    def _read_events(self) -> Iterator[Event]:
        for line in self._output:
            if line.startswith(b'{"event"') and line.endswith(b"\n"):
                yield json.loads(line)
            else:
                self._messages = (self._messages + line.decode(errors="replace"))[-2000:]

    def _read_hello(self) -> Event:
        hello = next(self._events, None)
        if hello is None:
            raise GridError(f"gridctl serve did not start: {self._messages.strip()}\nhint: upgrade gridctl", "unsupported")
        if hello["event"] == "error":
            raise error_of(hello)
        # A gridctl without secret_names would ignore the fields lacks and leaves_windows, and so skip those checks.
        if hello.get("protocol") != PROTOCOL or "secret_names" not in hello:
            raise GridError(f"this package cannot use gridctl {hello.get('version')}\nhint: install both from the same release", "unsupported")
        return hello

    def _dispatch(self) -> None:
        try:
            for event in self._events:
                if event["event"] == "pool":
                    self.cores = event["cores"]
                with self._lock:
                    handler = self._handlers.get(event.get("id", ""))
                    if handler and event["event"] in LAST_EVENTS:
                        del self._handlers[event["id"]]
                if handler:
                    handler(event)
        finally:
            self._output.close()
            with self._lock:
                message = f"gridctl ended unexpectedly\n{self._messages}".strip()
                self._ended = {"event": "error", "kind": "internal", "message": message}
                for handler in self._handlers.values():
                    handler(self._ended)
