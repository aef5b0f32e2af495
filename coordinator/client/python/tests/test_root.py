"""Calls reach files above the current folder, and use the absolute path of the job's folder."""

import contextlib
import io
import os
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import idlegrid
import test_sandboxed
from fake_grid import ProjectTest


@unittest.skipIf(getattr(test_sandboxed.Sandboxed, "__unittest_skip__", False), "the sandbox needs gridctl and Linux")
class Root(ProjectTest):
    setUpClass = classmethod(test_sandboxed.Sandboxed.setUpClass.__func__)

    def setUp(self):
        super().setUp()
        for name, text in {"data/a.txt": "3", "data/b.txt": "4", "sims/own.txt": "5", "other/db.ini": "password = hunter2hunter2\n"}.items():
            self.write(name, text)
        (self.project / "output").mkdir()

    def call(self, source, *args, **options):
        source = "import glob, os\nfrom pathlib import Path\n" + source
        script = Path("script.py").absolute()
        script.write_text(source)
        namespace = self.cell(source, str(script))
        namespace["__file__"] = str(script)
        with contextlib.redirect_stderr(io.StringIO()) as stderr, idlegrid.Executor(local=True, **options) as grid:
            result = grid.submit(namespace["f"], *args).result()
        self.shown = stderr.getvalue()
        return result

    def test_calls_start_in_the_current_folder_and_return_files_to_their_places(self):
        os.chdir("sims")
        source = """
def f(path, text):
    Path('../output/sum.txt').write_text(str(sum(int(Path(name).read_text()) for name in (path, text, 'own.txt'))))
    Path('here.txt').write_text('x')
    return str(path), os.path.basename(os.getcwd()), os.listdir('../other')"""
        result = self.call(source, Path("../data/a.txt"), "../data/b.txt", root="..", send_folder=True, accept_risks="missing:other")
        self.assertEqual(result, ("../data/a.txt", "sims", []))
        self.assertEqual((self.project / "output/sum.txt").read_text(), "12")
        self.assertTrue((self.project / "sims/here.txt").is_file())
        self.assertNotIn("only on Linux", self.shown)

    def test_a_module_keeps_its_place_below_the_root(self):
        self.write("code/rooted.py", "from pathlib import Path\ndef read(): return (Path(__file__).parents[1] / 'data/a.txt').read_text()\n")
        os.chdir("sims")
        with mock.patch.object(sys, "path", [str(self.project / "code"), *sys.path]):
            self.assertEqual(self.call("import rooted\ndef f(): return rooted.read()", root="..", inputs="../data", send_folder=False), "3")

    def test_a_hint_names_a_path_from_the_current_folder(self):
        os.chdir("sims")
        with self.assertRaisesRegex(idlegrid.RiskError, r'inputs=\["\.\./data/\*\.txt"\]'):
            self.call("def f(_): return glob.glob('../data/*.txt')", Path("../data/a.txt"), root="..", send_folder=False)
        with self.assertRaisesRegex(idlegrid.RiskError, "root="):
            self.call("def f(): return glob.glob('../data/*.txt')", send_folder=False)

    def test_the_root_contains_the_current_folder_and_is_no_home(self):
        os.chdir("sims")
        for root, message in (tempfile.mkdtemp(dir=self.project), "does not contain"), ("/", "home folder"):
            with self.assertRaisesRegex(idlegrid.GridError, message):
                self.call("def f(): pass", root=root)

    def test_an_object_keeps_an_absolute_path(self):
        source = """
class Store:
    def __init__(self, folder): self.pattern = folder + '/data/*.txt'
store = Store(os.getcwd())
def f():
    Path(store.pattern).parent.with_name('output').joinpath('n.txt').write_text('2')
    return sorted(glob.glob(store.pattern)), sorted(os.listdir())"""
        names, entries = self.call(source, send_folder=True, accept_risks="missing:*")
        self.assertEqual(names, [str(self.project / "data/a.txt"), str(self.project / "data/b.txt")])
        self.assertLessEqual(set(entries), set(os.listdir()))
        self.assertEqual((self.project / "output/n.txt").read_text(), "2")
        self.assertEqual(self.shown.count("this job runs only on Linux PCs, because a call has the path"), 1, self.shown)
        self.assertNotIn("deleted", self.shown)

    def test_a_string_and_the_scripts_own_name_lead_to_files(self):
        self.assertEqual(self.call("def f(name): return open(name).read()", str(self.project / "data/a.txt"), send_folder=False), "3")
        self.assertEqual(self.call("def f(): return (Path(__file__).parent / 'data/b.txt').read_text()", send_folder=False,
                                   inputs="data"), "4")

    def test_other_calls_do_not_get_the_path(self):
        self.assertNotEqual(self.call("def f(_): return os.getcwd()", self.project / "data/a.txt", send_folder=False), str(self.project))
