"""A stand-in for gridctl serve. It runs each unit in a real process that sees only the unit's files."""

import atexit
import contextlib
import functools
import io
import itertools
import json
import os
import pickle
import queue
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import types
import unittest
from collections import deque
from pathlib import Path
from unittest import mock

import idlegrid
from idlegrid import _executor, _jobs, _server

# Tests never depend on time. This only ends one that hangs.
TIMEOUT = 120
STOPPED = 93  # A unit that exits with this code counts as stopped by a person.

needs_links = unittest.skipIf(os.name == "nt", "Windows allows symbolic links only in Developer Mode")


@functools.cache
def _judge():
    """Return a real gridctl, because only that knows the names of secrets, and sorts evidence into risks and notes."""
    with contextlib.chdir(tempfile.gettempdir()):  # gridctl outlasts the test, and Windows locks its working directory.
        server = _server.Server(local=True, context=None)
    atexit.register(server.close)
    return server


class FakeJob:
    def __init__(self, folder):
        self.folder = folder
        self.keys = json.loads((folder / "job.yaml").read_text())
        self.units = sorted(folder.glob("units/*"))
        self.calls = [len(pickle.loads((unit / "calls.pickle").read_bytes())[2]) for unit in self.units]
        self.state = "running"

    def run(self, number, results):
        work = Path(tempfile.mkdtemp(dir=self.folder.parent))
        for name in [*self.keys["inputs"], f"units/{self.units[number].name}"]:
            shutil.copytree(self.folder / name, work / name)
        runner = self.keys["command"][1:self.keys["command"].index("${folder}")]  # Only a real sandbox can run calls in place.
        command = [sys.executable, "-E", "-B", "-u", "-Xutf8", *runner, f"units/{self.units[number].name}"]
        env = {"PATH": os.environ["PATH"], "TMPDIR": str(work), "TZ": "UTC", "OMP_NUM_THREADS": "1"}  # as on a PC
        if os.name == "nt":
            # This module is sent with some calls, where reading the variable by its name would cause a warning.
            env |= {name: value for name, value in os.environ.items() if name.lower() == "systemroot"} | {"USERPROFILE": str(work)}
        ran = subprocess.run(command, cwd=work, capture_output=True, env=env, timeout=TIMEOUT)
        (results / "out").mkdir()
        (results / "stdout").write_bytes(ran.stdout)
        (results / "stderr").write_bytes(ran.stderr)
        if (work / "changes").exists():
            shutil.copytree(work / "changes", results / "out/changes")
        if ran.returncode == STOPPED:
            return {"status": "failed", "failure": {"kind": "timeout", "text": "stopped"}, "stopped": True}
        if ran.returncode:
            return {"status": "failed", "failure": {"kind": "exit", "text": f"exit code {ran.returncode}"}}
        if (work / "results.bin").exists():
            shutil.copy(work / "results.bin", results / "out")
        return {"status": "accepted"}


class FakeGrid:
    """The jobs outlive a server, as on the grid."""

    def __init__(self, folder):
        self.folder = folder
        self.cores = 2
        self.jobs = []
        self.requirements = []  # of each check
        self.missing_package = None
        self.refusals = deque()  # error kinds for the next submissions
        self.endings = deque()  # states with which the next jobs end before any unit has run
        self.tamper = lambda folder: None
        self.files_server = None  # a real gridctl for the requests about files; without it, there are no companions and no lacks
        self.notice = None  # the fields of a notice that every job gets
        self.paused = False
        self.pause_reason = "the owners are at their PCs"
        self.changed = threading.Condition()

    def resume(self):
        with self.changed:
            self.paused = False
            self.changed.notify_all()

    def wait_for(self, condition):
        with self.changed:
            assert self.changed.wait_for(condition, TIMEOUT)

    def states(self):
        return [job.state for job in self.jobs]


class FakeServer:
    follow, ask_about = _server.Server.follow, _server.Server.ask_about

    def __init__(self, grid):
        self.grid, self.cores = grid, grid.cores
        self.scratch = Path(tempfile.mkdtemp(dir=grid.folder))
        self.cache, self.secret_names = grid.folder / "cache", (grid.files_server or _judge()).secret_names
        self.ids = itertools.count()
        self.requests = {}

    def ask(self, request, **fields):
        if self.grid.files_server:
            return self.grid.files_server.ask(request, **fields)
        if request == "judge":
            return _judge().ask(request, **fields)
        if request == "describe":
            names = [file["path"] for file in json.loads(Path(fields["path"]).read_text())["files"]]
            return {"phrase": ", ".join(names), "names": names, "risks": []}
        assert request != "collect", "a test whose calls return files needs files_server"
        return {"companions": {}, "missing": [], "folders": [], "listed": [], "warning": "",
                "shares": False, "agreed": False, "final": True, "scope": ""}

    def start(self, request, handler, **fields):
        handle = str(next(self.ids))
        self.requests[handle] = queue.SimpleQueue()

        def emit(event, **more):
            handler({"event": event, "id": handle, **more})

        threading.Thread(target=getattr(self, request), args=(emit, self.requests[handle]), kwargs=fields, daemon=True).start()
        return handle

    def send(self, request, handle):
        with self.grid.changed:
            self.requests[handle].put(request)
            self.grid.changed.notify_all()

    def close(self):
        shutil.rmtree(self.scratch)

    def check(self, emit, requests, path, accept_risks):
        requirements = Path(path).with_name("requirements.txt")
        self.grid.requirements.append(requirements.read_text().split())
        missing = self.grid.missing_package
        if missing and missing in requirements.read_text():
            line = 1 + next(n for n, pin in enumerate(self.grid.requirements[-1]) if missing in pin)
            return emit("error", kind="invalid", message="", problems=[{"file": str(requirements), "line": line, "message": f"no {missing}"}])
        emit("checked", timeout_seconds=600, cores=1)

    def submit(self, emit, requests, path, allow, accept_risks, absolute_path, cancel_on_exit, python):
        if self.grid.refusals:
            return emit("error", kind=self.grid.refusals.popleft(), message="refused")
        job = FakeJob(shutil.copytree(Path(path).parent, Path(tempfile.mkdtemp(dir=self.grid.folder), "job")))
        with self.grid.changed:
            self.grid.jobs.append(job)
            self.grid.changed.notify_all()
        self.stream(emit, requests, job)

    def attach(self, emit, requests, job, python=False):
        for found in self.grid.jobs:
            if found.keys["name"] == job:
                return self.stream(emit, requests, found)
        emit("error", kind="not_found", message="no such job")

    def stream(self, emit, requests, job):
        emit("submitted", state=job.state)
        if self.grid.endings:
            job.state = self.grid.endings.popleft()
        if self.grid.notice:
            emit("notice", **self.grid.notice)
        if self.grid.paused:
            emit("waiting", message=self.grid.pause_reason, held="held" in self.grid.pause_reason)
        for number in range(len(job.units)):
            self.grid.wait_for(lambda: not self.grid.paused or not requests.empty())
            if not requests.empty() or job.state != "running":
                break
            folder = Path(tempfile.mkdtemp(dir=self.scratch))
            try:
                result = job.run(number, folder)
            except (OSError, subprocess.TimeoutExpired) as error:  # Otherwise, the test would wait forever.
                return emit("error", kind="internal", message=f"the fake grid cannot run a unit: {error!r}")
            self.grid.tamper(folder)
            emit("result", unit=number, folder=str(folder), **result)
        emit("done", state="done" if job.state == "running" else job.state)
        request = requests.get()
        with self.grid.changed:
            if job.state == "running":
                job.state = {"ack": "sealed", "cancel": "cancelled", "detach": "running"}[request]
            self.grid.changed.notify_all()
        emit("closed")


class ProjectTest(unittest.TestCase):
    """Runs each test in an empty project folder that is on sys.path."""

    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.project = self.root / "project"
        self.project.mkdir()
        self.enterContext(contextlib.chdir(self.project))
        self.enterContext(mock.patch.object(sys, "path", [str(self.project), *sys.path]))
        self.enterContext(mock.patch.dict(os.environ, GRID_SEND_FOLDER="false"))
        self.addCleanup(self.forget_modules)

    def forget_modules(self):
        for name, module in list(sys.modules.items()):
            places = [vars(module).get("__file__") or "", *getattr(vars(module).get("__path__"), "_path", ())]
            if any(place.startswith(str(self.root)) for place in places):
                del sys.modules[name]

    def write(self, name, text):
        path = self.project / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8", newline="")
        return path

    def cell(self, source, filename="<cell>"):
        """Run source as a notebook does, and return its variables."""
        variables = {"__name__": "__main__"}
        exec(compile(source, filename, "exec"), variables)
        return variables


class GridTest(ProjectTest):
    def setUp(self):
        super().setUp()
        self.grid = FakeGrid(self.root)
        self.now = 0  # Jobs age only when a test changes this.
        self.enterContext(mock.patch.object(_jobs, "time", types.SimpleNamespace(time=lambda: self.now)))
        self.stderr = self.enterContext(contextlib.redirect_stderr(io.StringIO()))
        self.enterContext(mock.patch.object(_executor, "Server", lambda local, context: FakeServer(self.grid)))

    @contextlib.contextmanager
    def assert_risks(self, names, *texts):
        """Expect a RiskError with exactly these risks, and with some texts in its message."""
        with self.assertRaises(idlegrid.RiskError) as raised:
            yield raised
        self.assertEqual(raised.exception.risks, names.split(), raised.exception)
        for text in texts:
            self.assertIn(text, str(raised.exception))

    def until(self, condition):
        deadline = time.monotonic() + TIMEOUT
        while not condition():
            self.assertLess(time.monotonic(), deadline, self.stderr.getvalue())
            time.sleep(0.01)

    def executor(self, **options):
        executor = idlegrid.Executor(**options)
        self.addCleanup(executor.shutdown, cancel_futures=True)
        return executor
