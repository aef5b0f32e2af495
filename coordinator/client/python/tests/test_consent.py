"""Without a terminal, a file or value that looks private is sent only if the user has named or accepted it."""

import ast
import collections
import contextlib
import functools
import importlib
import io
import operator
import os
import re
import runpy
import shutil
import sys
import types
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

import idlegrid
from fake_grid import GridTest
from idlegrid import _secrets, _sent
from idlegrid._server import Server

READER = "import os\ndef f(): return open(os.path.dirname(__file__) + '/token.txt').read()"


@unittest.skipUnless(shutil.which("gridctl"), "gridctl decides which files look private")
class Consent(GridTest):
    def setUp(self) -> None:
        super().setUp()
        self.grid.files_server = self.enterContext(contextlib.closing(Server(local=True, context=None)))
        self.keyboard = self.enterContext(mock.patch.object(_sent, "open_keyboard", side_effect=contextlib.nullcontext))
        self.enterContext(mock.patch.object(_sent, "_agreed", {}))

    def call(self, function: Any, *args: object, **options: Any) -> Any:
        with self.executor(**options) as grid:
            return grid.submit(function, *args).result()

    def assert_needs(self, names: list[str], function: Any, *args: object, **options: Any) -> None:
        """Check that nothing is sent, that the error gives these names but not the password, and that the call works with them."""
        with self.assertRaisesRegex(idlegrid.GridError, "not sent, because .* may be private") as caught:
            self.call(function, *args, **options)
        self.assertEqual(self.grid.jobs, [])
        self.assertEqual(ast.literal_eval(re.findall(r"accept_risks to (\[.*\])", str(caught.exception))[0]), names)
        self.assertNotIn("hunter2", str(caught.exception))
        self.assertIn("hunter2", str(self.call(function, *args, **options, accept_risks=names)))
        self.grid.jobs.clear()

    def script(self, source: str) -> Any:
        """Return the function f of a main script, whose file is not sent."""
        self.scripts = getattr(self, "scripts", 0) + 1
        return runpy.run_path(str(self.write(f"script{self.scripts}.py", source)), run_name="__main__")["f"]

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
        for folder, module in [(".", "creds"), ("src", "passwords"), ("..", "my_secret")]:
            self.assert_needs([module + ".py"], self.imported(folder, module, {module + ".py": "def f(): return 'hunter2'"}), allow="..")

    def test_a_password_in_a_module(self) -> None:
        f = self.imported(".", "config", {"config.py": "DB_PASSWORD = 'hunter2'\ndef f(): return DB_PASSWORD"})
        self.assert_needs(["config.py"], f)
        self.assert_needs(["config.py"], f, inputs="*.py")
        self.assertEqual(self.call(f, inputs="config.py"), "hunter2")

    def test_a_file_is_searched_again_when_it_changes(self) -> None:
        with self.executor() as grid:
            self.assertEqual(grid.submit(Path.read_text, self.write("db.ini", "host = a")).result(), "host = a")
            self.assertRaisesRegex(idlegrid.GridError, "db.ini", grid.submit, Path.read_text, self.write("db.ini", "password = hunter2"))

    def test_the_data_of_a_package(self) -> None:
        f = self.imported("src", "shop", {"shop/__init__.py": READER, "shop/token.txt": "hunter2", "shop/a.csv": "", "shop/a.pem": ""})
        self.assert_needs(["shop/a.pem", "shop/token.txt"], f, allow="src")
        self.assertEqual(self.call(f, inputs="src/shop/token.txt", accept_risks="shop/a.pem"), "hunter2")

    def test_an_editable_install(self) -> None:
        f = self.imported("../lib", "shop", {"shop/__init__.py": READER, "shop/token.txt": "hunter2", "shop.egg-info/top_level.txt": "shop",
                                             "shop.egg-info/PKG-INFO": "Name: shop\nVersion: 1\n"})
        self.assert_needs(["shop/token.txt"], f)

    def test_one_error_lists_packages_files_and_values(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, DB_PASSWORD="correct horse"))
        f = self.installed("../site-packages")
        self.assert_needs(["DB_PASSWORD", "id_rsa", "vault/token.txt"], self.cell("def g(f, *_): return f()")["g"], f, self.write("id_rsa", ""),
                          "correct horse")

    def test_a_wheel_in_a_glob(self) -> None:
        self.write("wheels/secrets-1-py3-none-any.whl", "")
        self.assert_needs(["secrets-1-py3-none-any.whl"], str, "hunter2", wheels="wheels/*.whl")

    def test_a_shell_script_with_a_password(self) -> None:
        self.write("site.sh", "DB_PASSWORD=hunter2")
        self.assert_needs(["site.sh"], self.cell("import pathlib\nS = pathlib.Path('site.sh')\ndef f(): return S.read_text()")["f"])

    def test_a_companion(self) -> None:
        self.write("secret.db", "")
        self.write("secret.db-wal", "hunter2")
        self.assert_needs(["secret.db-wal"], self.cell("def f(name): return open(name + '-wal').read()")["f"], "secret.db", inputs="secret.db")

    def test_a_path_in_a_variable(self) -> None:
        f = self.reader_of_variable()
        self.assert_needs(["token.txt"], f)
        self.assert_needs(["token.txt"], operator.call, f)  # as with joblib and Dask
        with idlegrid.Pool() as pool:
            self.assertRaisesRegex(idlegrid.GridError, "not sent", pool.map, f, [1])
        self.assertEqual(self.grid.jobs, [])
        with idlegrid.Pool(accept_risks="token.txt") as pool:
            self.assertEqual(pool.map(f, [1]), ["hunter2"])
        self.assertEqual(self.call(f, local=True), "hunter2")

    def test_arguments_folders_and_globs_do_not_name_a_file(self) -> None:
        self.write("data/token.txt", "hunter2")
        f = self.cell("def f(_=None): return open('data/token.txt').read()")["f"]
        for argument in ["data/token.txt", Path("data/token.txt"), Path("data")]:
            self.assert_needs(["data/token.txt"], f, argument)
            self.assert_needs(["data/token.txt"], functools.partial(f, argument))
        self.write("data/a.txt", "")
        for inputs in ["data", "data/*.txt", list(Path("data").glob("*.txt"))]:
            self.assert_needs(["data/token.txt"], f, inputs=inputs)
        self.assertEqual(self.call(f, inputs="data/token.txt"), "hunter2")

    def test_many_files_need_one_glob(self) -> None:
        for n in range(30):
            self.write(f"data/private_schools_{n:02}.csv", "hunter2")
        self.assertRaisesRegex(idlegrid.GridError, "(?s)schools_00.*schools_29.*may be a glob", self.call, os.listdir, Path("data"))
        self.assertEqual(len(self.call(os.listdir, Path("data"), accept_risks="private_schools_*.csv")), 30)

    def test_accepting_adds_no_file_and_never_covers_everything(self) -> None:
        self.write("token.txt", "hunter2")
        self.assertEqual(self.call(self.cell("import os\ndef f(): return os.path.exists('token' + '.txt')")["f"],
                                   accept_risks=["token.txt", "missing:token.txt"]), False)
        for name in ["*", "**/*", "*.*", ""]:
            self.assertRaisesRegex(idlegrid.GridError, "cannot accept the risk", idlegrid.Executor, accept_risks=[name])
        self.assertRaises(TypeError, idlegrid.Executor, accept_risks=True)

    def test_a_value_from_the_environment(self) -> None:
        for name, value in [("DB_PASSWORD", "hunter2"), ("PASSWORD_PROD", "hunter2'\\x"), ("WAREHOUSE", "postgres://ana:hunter2@db")]:
            with self.subTest(name), mock.patch.dict(os.environ, {name: value}):
                f = self.script(f"import os\nPASSWORD = os.environ[{name!r}]\ndef f(): return dict(password=PASSWORD)")
                self.assert_needs([name], f)
                self.assert_needs([name], str, {"login": [value]})
                self.assertEqual(self.call(f, env=[name]), {"password": value})
                self.grid.jobs.clear()

    def test_a_value_that_the_script_has_removed_from_the_environment(self) -> None:
        with mock.patch.dict(_secrets._FIRST_ENVIRON, DB_PASSWORD="hunter2"):
            self.assert_needs(["DB_PASSWORD"], str, "hunter2")

    def test_a_copy_of_the_environment_in_env(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, DB_PASSWORD="hunter2"))
        for env in [os.environ, [name for name in os.environ if name not in ("PATH", "HOME")]]:
            self.assert_needs(["os.environ"], os.getenv, "DB_PASSWORD", env=env)

    def test_a_local_variable_as_an_argument(self) -> None:
        for source in ["def main(check, password): check(['password'], str, password)",
                       "def main(check, hf_token): (lambda: check(['hf_token'], str, hf_token))()"]:
            self.cell(source)["main"](self.assert_needs, "hunter2-a1b2")

    def test_a_value_inside_a_string_of_a_large_argument(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, API_KEY="hunter2-hunter2"))
        self.assert_needs(["API_KEY"], operator.itemgetter(0), ["https://example.com/?key=hunter2-hunter2", bytes(17 << 20)])

    def test_a_password_in_the_main_script(self) -> None:
        for name, source in [
            ("PASSWORD", "PASSWORD = 'hunter2'\ndef f(): return PASSWORD"),
            ("password", "DB = {'db': {'user': 'ana', 'password': 'hunter2'}}\ndef f(): return DB"),
            ("api_key", "import argparse\nargs = argparse.Namespace(api_key='hunter2')\ndef f(): return vars(args)"),
            ("PASSWORD", "class Config:\n    PASSWORD = 'hunter2'\ndef f(): return Config.PASSWORD"),
            ("SECRET_KEY", "SECRET_KEY = b'hunter2'\ndef f(): return SECRET_KEY"),
            ("secret", "def make(secret): return lambda: secret\nf = make('hunter2')"),
            ("connect", "def connect(): return dict(password='hunter2')\ndef f(): return connect()"),
        ]:
            with self.subTest(name):
                self.assert_needs([name], self.script(source))

    def test_a_password_among_the_arguments(self) -> None:
        login = self.cell("class Login:\n def __init__(self, text): self.password = text\n def show(self): return self.password")["Login"]
        self.assert_needs(["password"], functools.partial(dict, password="hunter2"))
        self.assert_needs(["password"], str, [{"host": "a"}, {"host": "b", "password": "hunter2"}])
        self.assert_needs(["password"], str, [*({"secretion": f"level {n}"} for n in range(300)), {"password": "hunter2"}])
        self.assert_needs(["password"], login("hunter2").show)
        self.assert_needs(["ana@db"], str, "postgresql://ana:hunter2@db/sales")
        self.assert_needs(["ben@db"], str, "postgresql://ben:\u00e9hunter2@db/sales")
        for name in ["token", "pwd", "db_pass", "pass"]:
            self.assert_needs([name], functools.partial(dict, **{name: "hunter2-hunter2"}))
        for text in ["UID=a;PWD=hunter2", "host=a password=hunter2"]:
            self.assert_needs(["connection_string"], str, text)
        self.assert_needs(["Authorization"], str, {"Authorization": "Bearer hunter2"})
        self.assert_needs(["password"], str, collections.OrderedDict(password="hunter2"))
        self.assert_needs(["password"], str, self.cell("import collections\nLogin = collections.namedtuple('Login', 'password')")["Login"]("hunter2"))
        frozen = self.cell("import dataclasses\n@dataclasses.dataclass(slots=True, frozen=True)\nclass Login: password: str")["Login"]
        self.assert_needs(["password"], operator.attrgetter("password"), frozen("hunter2"))

    def test_short_values_and_names_without_a_separator(self) -> None:
        for name, value in {"DB_PASS": "hunter2", "DBPWD": "hunter2", "OPENAIKEY": "sk-hunter2-a1b2"}.items():
            with mock.patch.dict(os.environ, {name: value}):
                self.assert_needs([name], str, value)

    def test_a_password_of_the_script_or_its_module_as_an_argument(self) -> None:
        self.imported(".", "config", {"config.py": "DB_PASSWORD = 'hunter2'\nf = 0"})
        (package := types.ModuleType("project")).__dict__.update(__file__=str(self.project / "project.py"), config=sys.modules["config"])
        settings = type("Settings", (), {"__module__": "config", "password": "hunter2"})
        (login := type("Login", (), {"__module__": "config"})()).password = "hunter2"
        for variables, name in [({"config": sys.modules["config"]}, "DB_PASSWORD"), ({"project": package}, "DB_PASSWORD"), ({"Settings": settings}, "password"),
                                ({"login": login}, "password"), ({"DB": {"main": {"password": "hunter2"}}}, "password"), ({"PW": "hunter2-hunter2"}, "PW")]:
            with mock.patch.dict(vars(sys.modules["__main__"]), variables):
                self.assert_needs([name], str, variables.get("PW", "hunter2"))
                self.assertEqual(self.call(str, "other"), "other")
                self.grid.jobs.clear()

    def test_other_variables_of_the_script_neither_hide_a_password_nor_fail(self) -> None:
        class Proxy:
            __module__ = "__main__"
            __dict__ = property(lambda _: 1 / 0)

        self.imported(".", "config", {"config.py": "DB_PASSWORD = 'hunter2'\nf = 0"})
        tables = {f"table{n}": {"rate": "1"} for n in range(1000)}
        with mock.patch.dict(vars(sys.modules["__main__"]), proxy=Proxy(), **tables, config=sys.modules["config"]):
            self.assert_needs(["DB_PASSWORD"], str, "hunter2")

    def test_ordinary_values_are_not_private(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, SORT_KEY="customer_id", TOKEN_LIMIT="4096", USE_TOKEN="1", GPG_KEY="test", SECRET_STORE=str(self.project)))
        f = self.script("PASSWORD = 'hunter2'\nkey, sort_key, OPTIONS = 'customer_id', 'customer_id', {'label_key': 'target'}\n"
                        "def f(*values): return key, sort_key, OPTIONS['label_key'], len(values)")
        self.assertEqual(self.call(f, "4096", "1", "test", str(self.project), "https://example.com:80/a@b", "mysql://{}:{}@db",
                                   {"token": "1990s", "secretion": "high", "PASS": "pass", "qc_pass": "True", "password": "", "password_file": "a"},
                                   accept_risks="missing:*"),
                         ("customer_id", "customer_id", "target", 7))

    def assert_is_resumed_but_not_sent_again(self, function: Any, item: object) -> None:
        for is_expired in [False, True]:
            self.grid.paused, self.keyboard.side_effect = True, lambda: io.StringIO("y\n")
            (first := self.executor()).map(function, [item], name="march")
            first.shutdown(cancel_futures=True)
            _sent._agreed.clear()  # as in a new process
            self.keyboard.side_effect = contextlib.nullcontext
            self.grid.endings.extend(["expired"] * is_expired)
            self.grid.resume()
            refusal = self.assertRaisesRegex(idlegrid.GridError, "(?s)not sent, because .*token.txt")
            with self.executor() as grid, refusal if is_expired else contextlib.nullcontext():
                self.assertEqual(list(grid.map(function, [item], name="march")), ["hunter2"])
            self.assertEqual(len(self.grid.jobs), 1)
            self.grid.jobs.clear()
            shutil.rmtree(".idlegrid")

    def test_a_named_map_with_a_variable(self) -> None:
        self.assert_is_resumed_but_not_sent_again(self.reader_of_variable(), 1)

    def test_a_named_map_with_an_installed_package(self) -> None:
        self.assert_is_resumed_but_not_sent_again(operator.call, self.installed("../site-packages"))
