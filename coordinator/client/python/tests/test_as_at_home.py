"""A call gives the same answer as at home, or a message says why not.

Many units import this module, so each test imports the large libraries that it needs.
"""

import contextlib
import gc
import importlib
import logging
import os
import pickle
import random
import shutil
import sqlite3
import sys
import time
import unittest
import warnings
from pathlib import Path
from unittest import mock

import joblib
import numpy as np

import idlegrid
from fake_grid import GridTest, needs_links
from idlegrid._decode import decode
from idlegrid._encode import encode_result
from idlegrid._server import Server


class HomeTest(GridTest):
    def tearDown(self):
        # Importing dask.dataframe changes this option. The units of all later tests would import pandas only to set it.
        if pandas := sys.modules.get("pandas"):
            pandas.reset_option("compute.use_numexpr")

    def call(self, function, *args, **options):
        with self.executor(**options) as grid:
            return grid.submit(function, *args).result()

    def script(self, source):
        importlib.invalidate_caches()
        return self.cell(source, str(self.write("script.py", source)))

    def assert_shown(self, *texts):
        for text in texts:
            self.assertIn(text, self.stderr.getvalue())


@unittest.skipUnless(shutil.which("gridctl"), "the rules for files are gridctl's")
class Files(HomeTest):
    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch.dict(os.environ, XDG_CACHE_HOME=str(self.root / "cache")))
        self.grid.files_server = self.enterContext(contextlib.closing(Server(local=True, context=None)))

    def test_a_folder_is_sent_without_hidden_files(self):
        for name in ("data/a.csv", "data/deep/b.csv", "data/.key"):
            self.write(name, "")
        names = self.script("import pathlib\ndef names(folder): return sorted(p.name for p in pathlib.Path(folder).rglob('*.*'))")["names"]
        for folder in (Path("data"), "data/", self.project / "data"):
            with self.assert_risks("missing:data/.key", 'data/.key (hidden)\nhint: use inputs=["data/.key"]'):
                self.call(names, folder)
            self.assertEqual(self.call(names, folder, accept_risks="missing:data/.key"), ["a.csv", "b.csv"])

    def test_inputs_may_be_an_empty_folder(self) -> None:
        Path("texts").mkdir()
        self.assertEqual(self.call(os.listdir, inputs=["texts"]).count("texts"), 1)
        self.assertEqual(self.call(os.listdir, "texts", inputs=["texts"]), [])
        self.assertNotIn("warning", self.stderr.getvalue())
        for option in ({"inputs": "texts/*.txt"}, {"wheels": "texts"}):
            self.assertRaisesRegex(idlegrid.GridError, "matches no file", self.executor, **option)

    def test_dask_writes_files(self) -> None:
        import dask.bag

        table = importlib.import_module("dask.dataframe").from_dict({"key": range(4)}, npartitions=2)
        with self.executor() as grid:
            names = table.to_csv("export/part-*.csv", index=False, compute_kwargs={"scheduler": grid})
            dask.bag.from_sequence(["a"]).to_textfiles(str(self.project / "bag/*.txt"), scheduler=grid)
        self.assertEqual(names, ["export/part-0.csv", "export/part-1.csv"])
        self.assertEqual([Path(name).read_text() for name in [*names, "bag/0.txt"]], ["key\n0\n1\n", "key\n2\n3\n", "a"])
        self.assertNotIn("warning", self.stderr.getvalue())

    def test_the_hint_for_the_readers_of_dask_works(self) -> None:
        import dask.bag

        frames, pandas = importlib.import_module("dask.dataframe"), importlib.import_module("pandas")
        self.write("a.csv", "key\n1\n")
        outside = self.write("../elsewhere/a.csv", "key\n").resolve()
        with self.executor(allow=outside.parent) as grid:
            self.assertEqual(frames.from_map(pandas.read_csv, [Path("a.csv")])["key"].sum().compute(scheduler=grid), 1)
            self.assertNotIn("warning", self.stderr.getvalue())
            with self.assertRaisesRegex(idlegrid.RiskError, r"dask.dataframe.from_map\(pd.read_csv, paths\)"):
                dask.bag.read_text(str(outside)).compute(scheduler=grid)

    def test_a_large_database_comes_with_its_log(self):
        database = self.enterContext(contextlib.closing(sqlite3.connect("a.db", isolation_level=None)))
        database.executescript("create table t(x); insert into t values (zeroblob(2000000)); pragma journal_mode=wal; insert into t values (1)")

        def count(name):
            with contextlib.closing(sqlite3.connect(name)) as opened:
                return opened.execute("select count(*) from t").fetchone()[0]

        self.assertEqual(self.call(count, "a.db"), 2)
        self.assertNotIn("warning", self.stderr.getvalue())

    def test_risks_name_what_calls_lack(self):
        for name in ("a.ini", "main.txt", "x.dat"):
            self.write(name, "")
        self.enterContext(mock.patch.dict(os.environ, FACTOR="3"))
        f = self.script("import os\nINI = 'a.ini'\nopen('main.txt').close()\ndef f(_): return os.path.exists(INI), os.getenv('FACTOR')")["f"]
        self.assertEqual(self.call(f, "x.dat", env="FACTOR", inputs=["a.ini"]), (True, "3"))
        self.assertNotIn("warning", self.stderr.getvalue())
        with self.assert_risks("unset:FACTOR", '$FACTOR (mentioned in f)\nhint: use env=["FACTOR"]'):
            self.call(f, "x.dat")
        self.assertEqual(len(self.grid.jobs), 1)
        with self.assert_risks("missing:a.ini", 'a.ini (mentioned in f)\nhint: use inputs=["a.ini"]'):
            self.call(f, "x.dat", env="FACTOR")
        self.assertEqual(self.call(f, "x.dat", accept_risks=["unset:FACTOR", "missing:a.ini"]), (False, None))

    def test_a_file_that_any_unit_returns_is_an_output(self):
        self.write("out.txt", "x")
        f = self.script("def f(last, _):\n    if last:\n        with open('out.txt', 'w') as out: out.write('x')")["f"]
        with self.executor() as grid:
            list(grid.map(f, [False, True], "ab"))
            grid.submit(f, False, self.write("new.dat", "")).result()  # A new file repeats the scan.
        self.assertEqual(self.grid.jobs[0].calls, [1, 1])
        self.assertNotIn("warning", self.stderr.getvalue())

    def test_a_failed_review_loses_no_result(self):
        ask = self.grid.files_server.ask
        self.grid.files_server.ask = lambda request, **fields: ask(request, **fields | ({"path": "absent"} if request == "review" else {}))
        self.assertEqual(self.call(os.write, 2, b"text"), 4)
        self.assert_shown("cannot check which files the calls lacked")

    def test_new_files_return_and_the_users_stay(self):
        def work(mine, doomed):
            for name in ("figures/a.png", "run.sh", "numpy.py", ".profile", mine):
                Path(name).write_text("new")
            os.chmod("run.sh", 0o755)
            doomed.unlink()

        Path("figures").mkdir()
        with self.assert_risks("kept:*.py kept:*.txt kept:.profile", "wrote numpy.py", "wrote .profile", "replace_files=True"):
            self.call(work, self.write("mine.txt", "old"), self.write("doomed.txt", ""))
        self.assertEqual(sorted(os.listdir()), [".idlegrid", "doomed.txt", "figures", "mine.txt", "run.sh"])
        kept = next(Path(".idlegrid").rglob("mine.txt"))
        self.assertEqual([Path(name).read_text() for name in ("figures/a.png", "mine.txt", kept)], ["new", "old", "new"])
        self.assertTrue(os.access("run.sh", os.X_OK))
        self.assert_shown("note: calls deleted doomed.txt")
        self.call(Path.write_text, Path("mine.txt"), "new", replace_files=True)
        self.assertEqual(Path("mine.txt").read_text(), "new")

    def test_a_clash_is_named(self):
        with self.assert_risks("kept:*.txt", "another call wrote different contents"):
            list(self.executor(replace_files=True).map(lambda text: Path("out.txt").write_text(text), "ab"))
        self.assertEqual(Path("out.txt").read_text(), "a")

    def test_appends_of_several_units_are_named(self):
        append = self.script("def f(_):\n    open('empty', 'w')\n    with open('log.txt', 'a') as log: log.write('x')")["f"]
        with self.assert_risks("repeated:log.txt"):
            list(self.executor().map(append, "ab"))

    def test_reading_a_database_with_a_log_changes_nothing(self):
        database = self.enterContext(contextlib.closing(sqlite3.connect("a.db", isolation_level=None)))
        database.executescript("create table t(x); pragma journal_mode=wal; insert into t values (1)")
        count = self.script("import sqlite3\ndef f(name, mode):\n    db = sqlite3.connect(f'file:{name}?mode={mode}', uri=True)\n"
                            "    try: return db.execute('select count(*) from t').fetchone()[0]\n    finally: db.close()")["f"]
        for mode in ("rw", "ro"):
            self.assertEqual(list(self.executor().map(count, ["a.db"] * 2, [mode] * 2)), [1, 1])
        self.assertNotIn("warning", self.stderr.getvalue())

    def test_a_file_that_changes_during_the_call_is_not_replaced(self):
        older, self.grid.paused = self.write("corrected.txt", "mine"), True
        future = self.executor(replace_files=True).submit(Path.write_text, self.write("a.txt", "old"), "theirs")
        self.grid.wait_for(lambda: self.grid.jobs)
        older.replace("a.txt")
        self.grid.resume()
        with self.assert_risks("kept:*.txt", "changed here since the call was submitted"):
            future.result()
        self.assertEqual(Path("a.txt").read_text(), "mine")

    def test_hidden_dependencies_of_a_function_are_named(self):
        import sklearn.pipeline

        for name in ("data/a.csv", "data/b.csv", "train/x", "dir"):
            self.write(name, "")
        self.enterContext(mock.patch.dict(os.environ, RATE="5"))
        self.enterContext(mock.patch.object(sys, "argv", ["script.py", "2"]))
        f = self.script("import os, sys\nKEYS = ['RATE']\ndef f(path, _):\n"
                        "    return [os.getenv(key) for key in KEYS], len(sys.argv), len(list(path.parent.glob('*.csv')))")["f"]
        with self.assert_risks("value:sys.argv"):
            self.call(f, Path("data/a.csv"), {"dir": "train"})
        with self.assert_risks("unset:RATE"):
            self.call(f, Path("data/a.csv"), {"dir": "train"}, accept_risks="value:sys.argv")
        self.assert_shown("note: calls lack train (an argument")
        self.call(len, sklearn.pipeline.Pipeline([("dir", "passthrough")]))
        self.assertNotIn("dir (", self.stderr.getvalue())

    @needs_links
    def test_links_and_empty_folders_are_named(self):
        def work(large, empty):
            os.symlink("nowhere", "link")
            os.makedirs("new/deep")

        Path("empty").mkdir()
        with self.assert_risks("lost:files", "made link as symbolic links"):
            self.call(work, self.write("large", "x" * (2 << 20)), Path("empty"))
        self.assert_shown("the empty folders new/deep, which")

    def test_a_call_that_reads_modification_times_is_named(self):
        field = "st_MTIME".lower()  # This module is sent with the calls of other tests, so it must not have the name.
        with self.assertRaisesRegex(idlegrid.RiskError, rf"(?s)the files' modification times \(used by {field}\).*attribute:"):
            self.call(self.script(f"def age(path): return path.stat().{field}")["age"], self.write("a.txt", ""))

    def test_a_named_map_resumes_after_its_files_have_returned(self):
        self.write("data/a", "")

        def run():
            return list(self.executor().map(lambda path, _: path.write_text("abc"), [Path("data/b")], [Path("data")], name="x"))

        self.assertEqual((run(), run(), len(self.grid.jobs)), ([3], [3], 1))
        self.write("data/a", "changed")
        self.assertRaisesRegex(idlegrid.GridError, "have changed", run)


class State(HomeTest):
    def test_global_generators_never_repeat_and_follow_a_seed(self):
        draw = self.script("from random import random\nfrom numpy.random import rand\ndef draw(_): return random(), rand()")["draw"]
        self.addCleanup(random.seed)
        runs = []
        for _ in range(2):
            random.seed(1), np.random.seed(1)
            with mock.patch.object(idlegrid._state, "_submissions", iter([0])):
                runs.append(list(self.executor().map(draw, range(100))))
        self.assertEqual((len(set(sum(runs[0], ()))), runs[0]), (200, runs[1]))
        self.assertNotIn("warning", self.stderr.getvalue())

    def test_a_copied_generator_causes_a_note(self):
        rng = np.random.default_rng(0)
        list(self.executor().map(self.cell("def f(own): return own.random()")["f"], rng.spawn(2)))
        self.assertNotIn("generator", self.stderr.getvalue())
        self.call(lambda: rng.random())
        list(self.executor().map(lambda shared: shared.random(), [rng] * 2))
        self.assert_shown("generator in a variable of", "generator in an argument of several calls")

    @unittest.skipIf(os.name == "nt", "a process cannot change its time zone")
    def test_the_time_zone_and_log_level_travel(self):
        def work():
            logging.getLogger("study").info("seen")
            return [time.strftime("%F %T %Z", time.localtime(t)) for t in (0, 1711846799, 1711846800, 3_000_000_000)]

        self.addCleanup(time.tzset)
        self.enterContext(mock.patch.dict(os.environ, TZ="CET-1CEST,M3.5.0,M10.5.0/3"))
        time.tzset()
        self.enterContext(self.assertLogs("study", "INFO"))
        self.assertEqual(self.call(work), work())
        self.assert_shown("INFO:study:seen")

    def test_module_attributes_travel_or_are_named(self):
        self.write("settings.py", "import os\nRATE = 1\nTHIRD = 1 / 3\nHERE = os.path.dirname(__file__)\n")
        names = self.script("import settings\ndef f(): return settings.RATE")
        grid, futures = self.executor(), []
        for names["settings"].RATE in (2, 1, 3):
            futures.append(grid.submit(names["f"]))
        self.assertEqual([future.result() for future in futures], [2, 1, 3])
        self.assertNotIn("warning", self.stderr.getvalue())
        names["settings"].THIRD = 5
        self.call(names["f"])
        self.assert_shown("note: the PCs have another value of settings.THIRD,")
        with self.assert_risks("value:settings.THIRD"):
            self.call(self.script("import settings\ndef f(): return settings.THIRD")["f"])

    def test_a_writable_memmap_is_refused(self):
        self.addCleanup(gc.collect)  # Windows cannot delete a mapped file.
        array = np.memmap("m", float, "w+", shape=4)
        self.assertRaisesRegex(pickle.PicklingError, "writable memmap", self.call, np.sum, np.asarray(array)[1:])
        self.assertEqual(self.call(len, np.memmap("m", float, "r")), 4)

    def test_initializer_and_max_workers(self):
        names = self.script("N = 0\ndef start(n):\n    global N\n    N += n\ndef f(_): return N")
        self.assertEqual(list(self.executor(max_workers=1, initializer=names["start"], initargs=[7]).map(names["f"], range(4))), [7] * 4)
        self.assertEqual(self.grid.jobs[0].calls, [4])

    def test_a_confidential_job_does_not_name_its_function(self):
        self.call(abs, 1, group="finance")
        self.assertRegex(self.grid.jobs[0].keys["name"], "^python-calls-")


class Libraries(HomeTest):
    def install(self, name, origin=""):
        files = {f"{name}/__init__.py": "", f"{name}/rate.txt": "7", f"{name}-1.5.dist-info/METADATA": f"Name: {name}\nVersion: 1.5\n"}
        files |= {f"{name}-1.5.dist-info/direct_url.json": origin} if origin else {}
        files[f"{name}-1.5.dist-info/RECORD"] = "".join(f"{file},,\n" for file in files)
        for file, text in files.items():
            self.write("site-packages/" + file, text)
        sys.path.append(str(self.project / "site-packages"))
        return self.script(f"import {name}\ndef f(): return open({name}.__path__[0] + '/rate.txt').read()")["f"]

    def test_patched_and_unavailable_packages_come_from_the_disk(self):
        self.grid.missing_package = "rare"
        for name, origin in [("patched", '{"url": "file:///src/patched"}'), ("rare", "")]:
            self.assertEqual(self.call(self.install(name, origin)), "7")
            self.assertNotIn(name, str(self.grid.requirements[-1]))

    def test_undeclared_imports_of_a_copied_package_are_named(self):
        self.install("undeclared")
        f = self.install("copied", '{"url": "file:///src/copied"}')
        self.write("site-packages/copied/__init__.py", "try: import undeclared\nexcept ImportError: pass\nformula = 1" + "+1" * 600)
        self.call(f)
        self.assert_shown("will not have undeclared, which your copied packages import")

    @unittest.skipUnless(sys.platform == "linux", "needs links")
    def test_links_in_a_local_package_are_named(self):
        self.write("src/linking/__init__.py", "")
        (self.project / "src/linking/plugin.py").symlink_to("__init__.py")
        sys.path.append(str(self.project / "src"))
        with self.assert_risks("package:linking", "a link in the package linking"):
            self.call(self.script("import linking\ndef f(): return linking.__name__")["f"])

    def test_an_editable_install_brings_its_data_and_version(self):
        source = self.root / "elsewhere"
        for name, text in {
            "src/tool/__init__.py": "", "src/tool/rate.txt": "7", "site-packages/tool-2.5.dist-info/METADATA": "Name: tool\nVersion: 2.5\n",
            "site-packages/tool-2.5.dist-info/direct_url.json": f'{{"url": "{source.as_uri()}", "dir_info": {{"editable": true}}}}',
        }.items():
            self.write(source / name, text)
        sys.path += [str(source / "src"), str(source / "site-packages")]
        f = self.script("import tool, importlib.metadata as m\ndef f(): return open(tool.__path__[0] + '/rate.txt').read(), m.version('tool')")["f"]
        self.assertEqual(self.call(f), ("7", "2.5"))

    def test_a_recent_environment_is_reused(self):
        import scipy.stats

        self.call(scipy.stats.sem, [1, 2])
        larger = self.grid.requirements[-1]
        self.call(abs, 1)
        self.assertEqual(self.grid.requirements[-1], larger)

    def test_a_shuffle_is_right_or_refused(self):
        import dask.bag

        key, total = self.script("both = lambda n: n % 2, lambda group: sum(group[1])")["both"]

        def groups():
            return dask.bag.from_sequence(range(6), npartitions=2).groupby(key).map(total)

        with self.executor(trust_results=True) as grid:
            self.assertEqual(sorted(groups().compute(scheduler=grid)), [6, 9])
        self.assertRaisesRegex(idlegrid.GridError, "shuffles through a folder", groups().compute, scheduler=self.executor(trust_results=True))

    def test_a_merge_needs_no_trust(self):
        frames = importlib.import_module("dask.dataframe")
        table = frames.from_dict({"key": range(300)}, npartitions=2)
        with self.executor() as grid:
            self.assertEqual(sorted(table.merge(table + 0, on="key", broadcast=False).compute(scheduler=grid)["key"]), list(range(300)))

    def test_results_of_scipy_are_data(self):
        import scipy.optimize
        import scipy.stats

        test = scipy.stats.ttest_1samp([1.0, 2, 4], 0)
        values = [test, scipy.stats.linregress([1, 2, 3], [2, 4, 7]), {1: 2}.keys(), {1: 2}.items(),
                  scipy.optimize.minimize(lambda x: x @ x, [1.0], method="L-BFGS-B")]
        back = decode(encode_result(values, (), False), lambda *_: None, False).value
        self.assertEqual((repr(back), back[0].confidence_interval()), (repr(values), test.confidence_interval()))

    def test_scipy_results_cannot_select_other_classes_or_special_names(self):
        for module, name, key in [("subprocess", "Popen", "a"), ("scipy.stats", "norm", "a"), ("scipy.optimize", "OptimizeResult", "__array_interface__")]:
            importlib.import_module(module)
            data = b"RS" + pickle.dumps((("dict", key, 1), ("scipy.result", module, name, False, (0,))), 4)
            self.assertRaises(ValueError, decode, data, lambda *_: None, False)

    def test_a_refused_result_is_kept(self):
        error = self.executor().submit(lambda: len).exception()
        self.assertEqual((error.load(), pickle.loads(error.path.read_bytes())), (len, len))

    def test_joblib_nests_by_name_and_needs_no_package_for_a_filter(self):
        import sklearn.utils.parallel

        def nested():
            return joblib.Parallel(2, backend="idlegrid")(joblib.delayed(abs)(n) for n in (-1, -2))

        with warnings.catch_warnings(), joblib.parallel_config(backend="idlegrid", env={"A": "b"}):
            warnings.simplefilter("ignore", importlib.import_module("matplotlib").MatplotlibDeprecationWarning)
            self.assertEqual(sklearn.utils.parallel.Parallel()(sklearn.utils.parallel.delayed(f)() for f in [nested]), [[1, 2]])
            self.assertEqual(joblib.Parallel()([joblib.delayed(os.getenv)("A")]), ["b"])
            joblib.parallel.get_active_backend()[0]._executor.shutdown()
        self.assertNotIn("matplotlib", str(self.grid.requirements))
