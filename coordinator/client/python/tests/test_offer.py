"""The other files of the current folder."""

import contextlib
import io
import os
import sys
from pathlib import Path
from unittest import mock

import idlegrid
from fake_grid import GridTest
from idlegrid import _files, _offer
from idlegrid._server import Server

READER = "from pathlib import Path\ndef read(*parts): return path.read_text() if (path := Path(*parts)).exists() else 'default'"


class SendFolder(GridTest):
    def setUp(self):
        super().setUp()
        self.grid.files_server = self.enterContext(contextlib.closing(Server(local=True, context=None)))
        self.read = self.cell(READER)["read"]
        self.write("conf/rate", "1.2")

    def test_calls_get_the_folder_without_private_files(self):
        self.write("db.ini", "password = hunter2")
        self.write(".env", "A=1")
        (self.project / "a/b/c").mkdir(parents=True)
        with self.executor(send_folder=True) as grid:
            self.assertEqual(grid.submit(self.read, "conf", "rate").result(), "1.2")
            self.assertEqual(grid.submit(eval, "sorted(__import__('glob').glob('**', recursive=True, include_hidden=True))[:5]").result(),
                             [os.path.normpath(name) for name in ("a", "a/b", "a/b/c", "conf", "conf/rate")])
            self.assertEqual(grid.submit(eval, "[__import__('os').path.exists(name) for name in ('db.ini', '.env')]").result(), [False, False])
        self.assertIn("not sent with the folder: db.ini (seems to contain a password)", self.stderr.getvalue())

    def test_each_round_gets_the_folder_as_it_is(self):
        with self.executor(send_folder=True) as grid:
            self.assertEqual(grid.submit(self.read, "conf", "later").result(), "default")
            self.write("conf/later", "2")
            self.assertEqual(grid.submit(self.read, "conf", "later").result(), "2")
            self.write("conf/later", "password=hunter2")
            self.assertEqual(grid.submit(self.read, "conf", "later").result(), "default")

    def test_a_loop_searches_an_unchanged_folder_once(self):
        self.enterContext(mock.patch.object(_files, "SETTLED_NANOSECONDS", -10**9))
        ask = self.enterContext(mock.patch.object(self.grid.files_server, "ask", wraps=self.grid.files_server.ask))
        with self.executor(send_folder=True) as grid:
            self.assertEqual([future.result() for future in [grid.submit(abs, -n) for n in range(3)]], [0, 1, 2])
        self.assertEqual([call.args[0] for call in ask.call_args_list].count("offer"), 1)

    def test_calls_get_the_files_of_the_others(self):
        paths = [self.write(f"data/{n}.csv", "").relative_to(self.project) for n in range(2)]
        count = self.cell("def f(path): return len(list(path.parent.iterdir()))")["f"]
        for send_folder, expected in [(True, [2, 2]), (False, [1, 1])]:
            with self.executor(send_folder=send_folder) as grid:
                self.assertEqual(list(grid.map(count, paths, name=f"send-{send_folder}")), expected)
                self.assertEqual([grid.submit(count, path).result() for path in paths], expected)

    def test_too_many_files_stay_with_their_calls(self):
        paths = [self.write(f"data/{n}", "").relative_to(self.project) for n in range(1000)]
        with self.executor(send_folder=True) as grid:
            self.assertEqual(set(grid.map(self.read, paths)), {""})
        self.assertRegex(self.stderr.getvalue(), "each call gets only its own files.*\nhint: .*name data with inputs=")

    def test_a_second_map_gets_the_arguments_of_the_first(self):
        paths = [self.write(f"data/{n}", "found").relative_to(self.project) for n in range(2)]
        with self.executor(send_folder=True) as grid:
            list(grid.map(self.read, paths))
            self.assertEqual(list(grid.map(self.read, ["data"] * 2, "01")), ["found"] * 2)

    def test_a_named_map_ignores_only_the_files_that_are_new(self):
        def run(name, **options):
            with self.executor(**options) as grid:
                return list(grid.map(self.read, ["conf"], ["rate"], name=name))

        self.assertEqual((run("with", send_folder=True), run("without")), (["1.2"], ["default"]))
        self.write("summary.csv", "")
        self.assertEqual(run("with", send_folder=True), ["1.2"])
        self.assertIn("the map with was started without summary.csv", self.stderr.getvalue())
        self.assertRaisesRegex(idlegrid.GridError, "have changed", run, "without", send_folder=True)
        self.write("conf/rate", "2")
        self.assertRaisesRegex(idlegrid.GridError, "have changed", run, "with", send_folder=True)

    def test_no_hint_covers_a_file_with_a_password(self):
        self.write("conf/db.json", '{"password": "hunter2"}')
        with self.executor(send_folder=True) as grid, self.assert_risks("missing:conf/*", "name the files in inputs="):
            grid.submit(self.cell("import glob\ndef f(): return glob.glob('conf/*')")["f"]).result()

    def test_the_limit(self):
        with self.executor(send_folder=True) as grid:
            grid.submit(abs, 1).result()
            for n in range(1001):
                self.write(f"out/{n}", "")
            self.assertEqual(grid.submit(self.read, "conf", "rate").result(), "1.2")
            self.write("conf/rate", "password=hunter2")
            self.assertRaisesRegex(idlegrid.GridError, "more than 1000 other files", grid.submit, self.read, "conf", "rate")
        self.assertIn("later calls get only those files", self.stderr.getvalue())
        with self.executor(send_folder=True) as grid:
            self.assertRaisesRegex(idlegrid.GridError, "more than 1000 other files.*\nhint: .*inputs= and pass send_folder=False", grid.submit, abs, 1)

    def test_a_hint_offers_the_folder_and_never_the_dot(self):
        with self.executor() as grid:
            grid.submit(str, Path(".")).result()
        self.assertRegex(self.stderr.getvalue(), "name the files in inputs=\nhint: send_folder=True")

    def test_a_bad_value(self):
        self.assertRaisesRegex(TypeError, "send_folder must be True or False", idlegrid.Executor, send_folder="no")


class Decision(GridTest):
    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch.dict(os.environ, GRID_SEND_FOLDER="", GRID_CONFIG=str(self.root / "login"), XDG_CACHE_HOME=str(self.root),
                                          MAKELEVEL=""))  # A yes would last for all of make test.
        self.enterContext(mock.patch.object(_offer, "_agreed", {}))
        self.enterContext(mock.patch.object(_offer, "open_keyboard", contextlib.nullcontext))
        self.grid.files_server = self.enterContext(contextlib.closing(Server(local=True, context=None)))
        self.read = self.cell(READER)["read"]

    def in_notebook(self, *replies):
        self.enterContext(mock.patch.dict(sys.modules, ipykernel=mock.Mock()))
        self.stdout = self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        return self.enterContext(mock.patch("builtins.input", side_effect=replies))

    def rate(self, name="rate"):
        with self.executor() as grid:
            return grid.submit(self.read, "conf", name).result()

    def test_an_unattended_script_is_refused_before_any_upload(self):
        self.write("conf/rate", "1.2")
        self.assertRaisesRegex(idlegrid.GridError, "(?s)not sent: conf/rate\nhint: .*send_folder=True.*\nhint: .*send_folder=False", self.rate)
        self.assertEqual(self.grid.jobs, [])
        for os.environ["GRID_SEND_FOLDER"], expected in [("true", "1.2"), ("false", "default")]:
            self.assertEqual(self.rate(), expected)

    def test_a_file_that_appears_later_needs_a_decision(self):
        with self.executor() as grid:
            self.assertEqual(grid.submit(self.read, "conf", "rate").result(), "default")
            self.write("conf/rate", "1.2")
            self.assertRaisesRegex(idlegrid.GridError, "not sent: conf/rate", grid.submit, self.read, "conf", "rate")
            self.assertEqual(grid.submit(abs, -1).result(), 1)  # It is not the user's code.

    def test_a_yes_in_a_notebook_lasts_for_the_process(self):
        self.write("conf/rate", "1.2")
        ask = self.in_notebook("list", "", "y")
        self.assertEqual(self.rate(), "1.2")
        self.write("conf/later", "2")
        self.assertEqual((self.rate("later"), ask.call_count), ("2", 3))
        self.assertRegex(ask.call_args.args[0], r"^Send them too.*\[y/n/list\] $")
        self.assertIn("conf/rate (3 bytes)", self.stdout.getvalue())
        _offer._agreed.clear()  # as in a new process
        self.write("conf/third", "3")
        ask.side_effect = NotImplementedError
        self.assertRaisesRegex(idlegrid.GridError, "not sent: conf/third\n", self.rate)

    def test_confidential_calls_end_the_yes_of_the_process(self):
        self.write("conf/rate", "1.2")
        self.in_notebook("y", NotImplementedError)
        self.assertEqual(self.rate(), "1.2")
        with self.executor(group="hr", send_folder=False) as grid:
            self.write("salaries.csv", str(grid.submit(abs, -1).result()))
        self.assertRaisesRegex(idlegrid.GridError, "not sent: salaries.csv\n", self.rate)

    def test_a_library_call_does_not_decide_for_a_folder_above_the_limits(self):
        for n in range(1001):
            self.write(f"conf/{n}", "")
        os.environ["GRID_SEND_FOLDER"] = "true"
        with self.executor() as grid:
            self.assertEqual(grid.submit(abs, -1).result(), 1)
            self.assertRaisesRegex(idlegrid.GridError, "more than 1000 other files", grid.submit, self.read, "conf", "1")

    def test_a_no_covers_later_files(self):
        self.write("conf/rate", "1.2")
        ask = self.in_notebook("n")
        self.assertEqual(self.rate(), "default")
        self.write("conf/later", "2")
        self.assertEqual((self.rate("later"), ask.call_count), ("default", 1))

    def test_a_named_map_survives_the_sharing_of_its_files(self):
        paths = [self.write(f"data/{n}", "found").relative_to(self.project) for n in range(2)]
        for options in [{"send_folder": False}, {}]:
            with self.executor(**options) as grid:
                self.assertEqual(list(grid.map(self.read, paths, name="march")), ["found"] * 2)
        self.assertEqual(len(self.grid.jobs), 1)
