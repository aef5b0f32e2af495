"""Only what the user has chosen leaves this computer, and what returns is complete and cannot run by itself."""

import contextlib
import importlib
import json
import os
import shutil
import sys
import threading
import unittest
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

from fake_grid import TIMEOUT, GridTest
from idlegrid import RiskError
from idlegrid._scheduler import Scheduler
from idlegrid._server import Server


class CallTest(GridTest):
    def call(self, function, *args, **options):
        with self.executor(progress=False, **options) as grid:
            return grid.submit(function, *args).result()

    def module(self, name, source):
        self.write(name + ".py", source)
        importlib.invalidate_caches()
        return importlib.import_module(name)

    def was_sent(self, data):
        return any(path.is_file() and data in path.read_bytes() for job in self.grid.jobs for path in job.folder.rglob("*"))

    def assert_shown(self, *texts):
        for text in texts:
            self.assertIn(text, self.stderr.getvalue())


class Attributes(CallTest):
    def test_changed_text_needs_a_group_or_a_local_job(self):
        config = self.module("config", "KEY = 'default'\ndef f(): return KEY")
        captures = self.cell("TEXT = 'hunter2'\ndef f(): return TEXT")["f"]
        for config.KEY in (b"hunter2", [{"a": ("hunter2",)}], {"hunter2": 1}, SimpleNamespace(a="hunter2"), captures, "hunter2"):
            with self.assert_risks("value:config.KEY", "because text may be a secret", "as an argument"):
                self.call(config.f)
            self.assertEqual(self.call(config.f, accept_risks="value:config.KEY"), "default")
        self.assertFalse(self.was_sent(b"hunter2"))
        self.assertEqual(len(self.grid.jobs), 6)
        self.assertEqual([self.call(config.f, group="finance"), self.call(config.f, local=True)], ["hunter2"] * 2)

    def test_an_attribute_that_the_code_does_not_mention_stays_here(self):
        config = self.module("config", "RATE = 1\nLOGIN = 'default'\ndef f(): return RATE")
        config.RATE, config.LOGIN = 2, "hunter2"
        self.assertEqual(self.call(config.f, group="finance"), 2)
        self.assertFalse(self.was_sent(b"hunter2"))
        self.assert_shown("values of config.LOGIN, because the calls' code does not mention them")

    def test_numbers_and_functions_are_sent_with_a_public_job(self):
        config = self.module("config", "RATES = {'a': 1}\nEXTRA = 0\ndef g(): return 0\ndef f(): return RATES['a'] + g()")
        config.RATES["a"], config.EXTRA, config.g = 2, 30, self.cell("import config\ndef g(): return config.EXTRA")["g"]
        self.assertEqual(self.call(config.f), 32)
        self.assertEqual(self.stderr.getvalue(), "")


class Packages(CallTest):
    def package(self, folder):
        source = "import os\ndef f(): return os.path.exists(os.path.dirname(__file__) + '/credentials.json')"
        self.write(f"{folder}/mylib/__init__.py", source)
        self.write(f"{folder}/mylib/credentials.json", "hunter2")
        self.write(f"{folder}/mylib/unused.py", "KEY = 'hunter2'")
        sys.path.insert(0, str((self.project / folder).resolve()))
        return importlib.import_module("mylib")

    def test_data_outside_the_current_folder_needs_allow(self):
        mylib = self.package("../lib")
        self.assertIs(self.call(mylib.f), False)
        self.assertFalse(self.was_sent(b"hunter2"))
        self.assert_shown("mylib/credentials.json (data of mylib", "use allow=" + json.dumps([str(self.root / "lib/mylib")]))
        self.assertIs(self.call(mylib.f, allow=self.root / "lib/mylib"), True)

    def test_data_inside_the_current_folder_is_sent(self):
        self.assertIs(self.call(self.package("src").f), True)

    def test_data_of_an_editable_install_is_sent(self):
        self.write("../lib/mylib.egg-info/PKG-INFO", "Name: mylib\nVersion: 1.5\n")
        self.write("../lib/mylib.egg-info/top_level.txt", "mylib")
        self.assertIs(self.call(self.package("../lib").f), True)


@unittest.skipUnless(shutil.which("gridctl"), "the rules for files are gridctl's")
class ReturnedFiles(CallTest):
    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch.dict(os.environ, XDG_CACHE_HOME=str(self.root / "cache")))
        self.grid.files_server = self.enterContext(contextlib.closing(Server(local=True, context=None)))

    def delivered(self):
        return sorted(name for name in os.listdir() if name != ".idlegrid")

    def test_a_named_map_keeps_the_files_of_results_that_arrive_after_a_break(self):
        write = self.cell("def f(i):\n    open(f'{i}.txt', 'w').close()\n    return i")["f"]
        arrived, left, receive = threading.Event(), threading.Event(), Scheduler._receive

        def receive_late(scheduler, job, event):
            if event["unit"] == 1:
                arrived.set()
                left.wait(TIMEOUT)
            receive(scheduler, job, event)

        with mock.patch.object(Scheduler, "_receive", receive_late), self.executor() as grid:
            results = grid.map(write, range(3), name="m")
            next(results), arrived.wait(TIMEOUT), results.close(), left.set()
        self.assertEqual(list(self.executor().map(write, range(3), name="m")), [0, 1, 2])
        self.assertEqual((self.delivered(), len(self.grid.jobs)), (["0.txt", "1.txt", "2.txt"], 1))

    def flush_requests(self, function, **options):
        server = self.grid.files_server
        with mock.patch.object(server, "ask", wraps=server.ask) as ask, self.executor(accept_risks="kept:*.exe") as grid:
            list(grid.map(function, [0], **options))
        return [(*call.args, call.kwargs["now"], call.kwargs["path"]) for call in ask.call_args_list if "now" in call.kwargs]

    def test_only_a_named_map_flushes_returned_files_at_once(self):
        write = self.cell("def f(i): open('a.txt', 'w').close()")["f"]
        self.assertEqual(self.flush_requests(write), [("collect", False, mock.ANY)])
        os.remove("a.txt")
        requests = self.flush_requests(write, name="m")
        self.assertEqual(requests, [("collect", True, mock.ANY), ("flush", False, mock.ANY)])
        self.assertEqual(os.path.dirname(requests[1][2]), str(self.project / ".idlegrid/m/results"))

    def test_withheld_files_are_flushed_like_returned_ones(self):
        write = self.cell("def f(i): open('a.exe', 'w').close()")["f"]
        for name in None, "m":
            request, now, kept = self.flush_requests(write, name=name)[0]
            self.assertEqual((request, now, os.listdir(kept)), ("flush", bool(name), ["a.exe"]))

    def test_a_database_and_its_log_are_withheld_together(self):
        write = self.cell("def f(files):\n    for name, text in files: open(name, 'w').write(text)")["f"]
        first = [("a.db", "1"), ("b.db-wal", "1")]
        second = [(name, "2") for name in "a.db a.db-wal a.db.wal a.db-journal a.db-shm b.db b.db-wal b.db-shm c.db c.db-wal".split()]
        with self.assertRaisesRegex(RiskError, "a database and its log are delivered only together"):
            list(self.executor().map(write, [first, second]))
        self.assertEqual({name: Path(name).read_text() for name in self.delivered()}, dict(first, **{"c.db": "2", "c.db-wal": "2"}))
        self.assertEqual(len(list(Path(".idlegrid/_kept").rglob("*.db*"))), 8)

    @unittest.skipUnless(os.name == "posix", "needs the executable bit")
    def test_programs_stay_off_the_path_and_pickled_models_need_trust(self):
        work = self.cell("import os\ndef f():\n    for name in 'hello data.txt x.pt x.pth x.ckpt'.split(): open(name, 'w').write('#!/bin/sh')\n"
                         "    os.chmod('hello', 0o755)")["f"]
        search_path = os.environ["PATH"]
        for entry in (".", "", self.project):
            with mock.patch.dict(os.environ, PATH=f"{search_path}{os.pathsep}{entry}"), self.assert_risks("kept:*.ckpt kept:*.pt kept:*.pth kept:hello"):
                self.call(work)
            self.assertEqual(self.delivered(), ["data.txt"])
        self.call(work, trust_results=True)
        self.assertEqual(self.delivered(), ["data.txt", "hello", "x.ckpt", "x.pt", "x.pth"])
        self.assertTrue(os.access("hello", os.X_OK))


class Arguments(CallTest):
    @unittest.skipUnless(os.name == "posix" and os.path.isdir("/home"), "needs a top-level folder with users' files")
    def test_a_top_level_folder_is_named(self):
        self.call(len, [Path("/"), Path("/tmp"), Path("/dev"), Path("/dev/null"), Path("/no-such-folder")])
        self.assertEqual(self.stderr.getvalue(), "")
        with self.assert_risks("missing:/home", "/home (outside the current folder)\nhint: use allow="):
            self.call(str, Path("/home"))


class Upgrades(CallTest):
    def install(self, version):
        self.write("site-packages/tool.py", "")
        self.write("site-packages/tool.dist-info/METADATA", f"Name: tool\nVersion: {version}\n")
        self.write("site-packages/tool.dist-info/top_level.txt", "tool")

    def test_a_recent_set_with_an_old_version_is_not_reused(self):
        def tool_pins():
            return [pin for pin in self.grid.requirements[-1] if pin.startswith("tool=")]

        self.install("1.0")
        sys.path.append(str(self.project / "site-packages"))
        needs_tool = self.cell("def f(run=False):\n    if run: import tool")["f"]
        self.call(needs_tool)
        self.call(abs, 1)
        self.assertEqual(tool_pins(), ["tool==1.0"])
        self.install("2.0")
        grid = self.executor()
        grid.submit(abs, 1).result(), grid.submit(needs_tool).result()
        self.assertEqual(tool_pins(), ["tool==2.0"])


class SilentDifferences(CallTest):
    def test_generators_inside_a_modules_classes_and_instances_are_named(self):
        source = ("import random\ndraw = random.Random({0}).random\nshared = random.random\nclass S:\n    rng = random.Random({0})\n"
                  "class Model:\n    def __init__(self): self.own = random.Random({0})\n    def step(self): pass\n"
                  "model = Model()\nstep = Model().step\ndef f(): return 1")
        self.assertEqual(self.call(self.module("unseeded", source.format("")).f), 1)
        self.assertEqual(self.stderr.getvalue(), "")
        self.call(self.module("sim", source.format(1)).f)
        self.assert_shown("generator in sim.draw, sim.S.rng, sim.model.own, sim.step.own repeat")

    def test_a_variable_that_the_initializer_cannot_set_for_an_argument_is_named(self):
        names = self.cell("RATE = 1\ndef start(rate):\n    global RATE\n    RATE = rate\n"
                          "def g(x): return x * RATE\ndef apply(f, x): return f(x)\ndef same(x): return x")
        options = {"initializer": names["start"], "initargs": [5]}
        self.assertEqual([self.call(names["g"], 1, **options), self.call(names["apply"], names["same"], 1, **options)], [5, 1])
        self.assertEqual(self.stderr.getvalue(), "")
        with self.assert_risks("value:RATE", "functions in the arguments of apply have their own copies of RATE,"):
            self.call(names["apply"], names["g"], 1, **options)
