"""Without a terminal, a file that looks private is sent only if the user has chosen it."""

import ast
import contextlib
import functools
import importlib
import io
import operator
import re
import shutil
import sys
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

import idlegrid
from fake_grid import GridTest
from idlegrid import _sent
from idlegrid._server import Server

READER = "import os\ndef f(): return open(os.path.dirname(__file__) + '/token.txt').read()"


@unittest.skipUnless(shutil.which("gridctl"), "gridctl decides which files look private")
class Consent(GridTest):
    def setUp(self) -> None:
        super().setUp()
        self.grid.files_server = self.enterContext(contextlib.closing(Server(local=True, context=None)))
        self.keyboard = self.enterContext(mock.patch.object(_sent, "open_keyboard", side_effect=contextlib.nullcontext))
        self.enterContext(mock.patch.object(_sent, "_approved", {}))

    def call(self, function: Any, *args: object, **options: Any) -> object:
        with self.executor(**options) as grid:
            return grid.submit(function, *args).result()

    def assert_needs(self, options: dict[str, list[str]], function: Any, *args: object) -> None:
        """Check that nothing is sent, that the error gives these options, and that the call works with them."""
        with self.assertRaisesRegex(idlegrid.GridError, "not sent, because .* may be private") as caught:
            self.call(function, *args)
        self.assertEqual(self.grid.jobs, [])
        self.assertEqual({name: ast.literal_eval(paths) for name, paths in re.findall(r"(\w+)=(\[.*?\])", str(caught.exception))}, options)
        self.assertEqual(self.call(function, *args, **options), "hunter2")
        self.grid.jobs.clear()

    def imported(self, folder: str, module: str, files: dict[str, str]) -> Any:
        for name, text in files.items():
            self.write(f"{folder}/{name}", text)
        sys.path.insert(0, str((self.project / folder).resolve()))
        importlib.invalidate_caches()
        return importlib.import_module(module).f

    def installed(self, folder: str) -> Any:
        return self.imported(folder, "vault", {
            "vault/__init__.py": READER, "vault/token.txt": "hunter2", "vault-1.dist-info/METADATA": "Name: vault\nVersion: 1\n",
            "vault-1.dist-info/direct_url.json": '{"url": "file:///vault"}', "vault-1.dist-info/RECORD": "vault/__init__.py,,\nvault/token.txt,,\n",
        })

    def reader_of_variable(self, name: str = "token.txt") -> Any:
        self.write(name, "hunter2")
        return self.cell(f"import pathlib\nKEY = pathlib.Path({name!r})\ndef f(*_): return KEY.read_text()")["f"]

    def test_a_module(self) -> None:
        for folder, module, options in [(".", "creds", {"inputs": ["creds.py"]}), ("src", "passwords", {"inputs": ["src/passwords.py"]}),
                                        ("..", "my_secret", {"allow": [str(self.root)]})]:
            self.assert_needs(options, self.imported(folder, module, {module + ".py": "def f(): return 'hunter2'"}))

    def test_the_data_of_a_package(self) -> None:
        f = self.imported("src", "shop", {"shop/__init__.py": READER, "shop/token.txt": "hunter2", "shop/a.csv": "", "shop/a.pem": ""})
        self.assert_needs({"inputs": ["src/shop/a.pem", "src/shop/token.txt"]}, f)
        for options in [{"inputs": "src"}, {"inputs": "src/shop/*.*"}, {"allow": "src"}]:
            self.assertEqual(self.call(f, **options), "hunter2")

    def test_an_editable_install(self) -> None:
        f = self.imported("../lib", "shop", {"shop/__init__.py": READER, "shop/token.txt": "hunter2", "secret_shop.egg-info/top_level.txt": "shop",
                                             "secret_shop.egg-info/PKG-INFO": "Name: secret-shop\nVersion: 1\n"})
        self.assert_needs({"allow": [str(self.root / "lib/shop")]}, f)

    def test_an_installed_package(self) -> None:
        self.assert_needs({"allow": [str(self.root / "site-packages/vault")]}, self.installed("../site-packages"))

    def test_a_package_that_is_installed_in_the_current_folder(self) -> None:
        self.assert_needs({"inputs": [".venv/site-packages/vault/token.txt"]}, self.installed(".venv/site-packages"))

    def test_a_shell_script_with_a_password(self) -> None:
        self.write("site.sh", "DB_PASSWORD=hunter2")
        f = self.cell("import pathlib\nS = pathlib.Path('site.sh')\ndef f(): return S.read_text()[12:]")["f"]
        self.assert_needs({"inputs": ["site.sh"]}, f)

    def test_a_companion(self) -> None:
        self.write("secret.db", "")
        self.write("secret.db-wal", "hunter2")
        self.assert_needs({"inputs": ["secret.db-wal"]}, self.cell("def f(name): return open(name + '-wal').read()")["f"], "secret.db")

    def test_a_variable(self) -> None:
        f = self.reader_of_variable()
        self.assert_needs({"inputs": ["token.txt"]}, f)
        self.assert_needs({"inputs": ["token.txt"]}, operator.call, f)  # as with joblib and Dask
        self.assertRaisesRegex(idlegrid.GridError, "not sent", self.call, f, allow="..")
        with idlegrid.Pool() as pool:
            self.assertRaisesRegex(idlegrid.GridError, "not sent", pool.map, f, [1])
        self.assertEqual(self.grid.jobs, [])
        self.assertEqual(self.call(f, local=True), "hunter2")

    def test_a_long_list_of_files_is_cut(self) -> None:
        for n in range(30):
            self.write(f"private/{n:02}", "")
        f = self.cell("import os, pathlib\nDATA = pathlib.Path('private')\ndef f(): return len(os.listdir(DATA))")["f"]
        self.assertRaisesRegex(idlegrid.GridError, r'"private/19"\] and likewise the other files or their folders', self.call, f)
        self.assertEqual(self.call(f, inputs="private"), 30)

    def test_arguments_only_get_a_warning(self) -> None:
        self.write("data/token.txt", "hunter2")
        f = self.cell("def f(_): return open('data/token.txt').read()")["f"]
        for argument in ["data/token.txt", Path("data/token.txt"), Path("data")]:
            self.assertEqual([self.call(f, argument), self.call(functools.partial(f, argument))], ["hunter2"] * 2)
        self.assertIn("warning: the job includes 1 file that may be private", self.stderr.getvalue())

    def assert_is_resumed_but_not_sent_again(self, function: Any, item: object) -> None:
        for is_expired in [False, True]:
            self.grid.paused, self.keyboard.side_effect = True, lambda: io.StringIO("y\n")
            (first := self.executor()).map(function, [item], name="march")
            first.shutdown(cancel_futures=True)
            _sent._approved.clear()  # as in a new process
            self.keyboard.side_effect = contextlib.nullcontext
            self.grid.endings.extend(["expired"] * is_expired)
            self.grid.resume()
            refusal = self.assertRaisesRegex(idlegrid.GridError, "not sent, because .*token.txt")
            with self.executor() as grid, refusal if is_expired else contextlib.nullcontext():
                self.assertEqual(list(grid.map(function, [item], name="march")), ["hunter2"])
            self.assertEqual(len(self.grid.jobs), 1)
            self.grid.jobs.clear()
            shutil.rmtree(".idlegrid")

    def test_a_named_map_with_a_variable(self) -> None:
        self.assert_is_resumed_but_not_sent_again(self.reader_of_variable(), 1)

    def test_a_named_map_with_an_installed_package(self) -> None:
        self.assert_is_resumed_but_not_sent_again(operator.call, self.installed("../site-packages"))
