"""A gridctl serve process and its JSON-lines protocol."""

import contextlib
import itertools
import json
import os
import queue
import shutil
import subprocess
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from ._errors import GridError

PROTOCOL = 1
LAST_EVENTS = ("checked", "closed", "error")
# Windows does not interrupt a wait for Ctrl-C, so long waits consist of steps of this length.
INTERRUPT_SECONDS = 0.2

Event = dict[str, Any]


def error_of(event: Event) -> GridError:
    """Convert an error event into an exception."""
    lines = []
    for problem in event.get("problems") or [event]:
        lines.append(": ".join(filter(None, [problem.get("field"), problem["message"]])))
        if problem.get("hint"):
            lines.append("hint: " + problem["hint"])
    return GridError("\n".join(lines), event["kind"])


class Server:
    """Sends requests to gridctl and passes each event to the handler of its request. All methods are thread-safe."""

    def __init__(self, local: bool, context: str | None) -> None:
        program = shutil.which("gridctl")
        if program is None:
            raise GridError("gridctl is not on PATH\nhint: install it, and log in with gridctl login", "not_found")
        command = [program, "serve", *(["--local"] if local else []), *([f"--context={context}"] if context else [])]
        # Its own session keeps Ctrl-C from reaching gridctl, which is still needed to cancel the jobs.
        self._process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True,
            creationflags=getattr(subprocess, "CREATE_NO_WINDOW", 0),
        )
        assert self._process.stdin and self._process.stdout
        self._input, self._output = self._process.stdin, self._process.stdout
        self._messages = ""  # the end of the output that is not part of the protocol
        self._events = self._read_events()
        self._ids = itertools.count()
        self._handlers: dict[str, Callable[[Event], None]] = {}
        self._ended: Event | None = None
        self._lock = threading.Lock()  # guards the two fields above
        self._writing = threading.Lock()
        try:
            hello = self._read_hello()
        except BaseException:
            self.close()
            self._output.close()
            raise
        self.cores: int = hello["cores"]
        self.scratch = Path(hello["scratch"])
        threading.Thread(target=self._dispatch, name="idlegrid-events", daemon=True).start()

    def start(self, request: str, handler: Callable[[Event], None], **fields: object) -> str:
        """Open a handle and return its ID. The handler must not block. It always gets one of LAST_EVENTS in the end."""
        handle = str(next(self._ids))
        with self._lock:
            if self._ended:
                handler(self._ended)
                return handle
            self._handlers[handle] = handler
        self.send(request, handle, **fields)
        return handle

    def send(self, request: str, handle: str, **fields: object) -> None:
        line = json.dumps({"request": request, "id": handle, **fields}) + "\n"
        # If gridctl has ended, _dispatch reports that to every handler.
        with self._writing, contextlib.suppress(OSError, ValueError):
            self._input.write(line.encode())
            self._input.flush()

    def follow(self, request: str, **fields: object) -> Iterator[Event]:
        """Yield the events of a request, ending with the last one."""
        events: queue.SimpleQueue[Event] = queue.SimpleQueue()
        self.start(request, events.put, **fields)
        event: Event = {}
        while event.get("event") not in LAST_EVENTS:
            with contextlib.suppress(queue.Empty):
                yield (event := events.get(timeout=INTERRUPT_SECONDS))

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
        if hello.get("protocol") != PROTOCOL:
            raise GridError(f"gridctl uses protocol {hello.get('protocol')}, and this package {PROTOCOL}\n"
                            "hint: install both from the same release", "unsupported")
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
