"""The process's environment is never pickled, and a copy of it is refused."""

import contextlib
import os
import runpy
from unittest import mock

import idlegrid
from fake_grid import GridTest
from idlegrid._fingerprint import fingerprint
from idlegrid._pickling import _Pickler
from idlegrid._server import Server

SECRET = "marked-password"
IMPORTS = "import os, copy, functools, types, collections\n"
REFERENCES = {
    "os.environ": "e.get('MARK')",
    "os.environ.get": "e('MARK')",
    "os.getenv": "e('MARK')",
    "os.environ.items()": "dict(e).get('MARK')",
    "copy.copy(os.environ)": "e.get('MARK')",
    "functools.partial(os.environ.get, 'MARK')": "e()",
    "types.SimpleNamespace(v=os.environ)": "e.v.get('MARK')",
    "types.MappingProxyType(collections.ChainMap({}, os.environ))": "e.get('MARK')",
}
if os.supports_bytes_environ:
    REFERENCES |= {"os.environb": "e.get(b'MARK')", "os.environ._data": "e.get(b'MARK')", "os.environ._data.get": "e(b'MARK')"}


class Environ(GridTest):
    def setUp(self):
        super().setUp()
        self.grid.files_server = self.enterContext(contextlib.closing(Server(local=True, context=None)))
        self.enterContext(mock.patch.dict(os.environ, MARK=SECRET))

    def call(self, function, argument, **options):
        """Return the result, the messages, and whether the secret was pickled."""
        pickles, run, start = [], _Pickler.run, len(self.stderr.getvalue())

        def record(pickler, value):
            pickles.append(run(pickler, value))
            return pickles[-1]

        with mock.patch.object(_Pickler, "run", record), self.executor(**options) as grid:
            result = grid.submit(function, argument).result()
        return result, self.stderr.getvalue()[start:], any(SECRET.encode() in pickled.data for pickled in pickles)

    def test_a_reference_reads_the_variables_of_the_pc(self):
        for value, read in REFERENCES.items():
            with self.subTest(value):
                cell = self.cell(f"{IMPORTS}e = {value}\nf = lambda _: {read}\ng = lambda e: {read}")
                with self.assert_risks("unset:MARK"):
                    self.call(cell["f"], 0)
                self.assertFalse(self.call(cell["f"], 0, accept_risks="unset:MARK")[2])
                result, messages, has_secret = self.call(cell["g"], cell["e"], env={"MARK": "given"})
                self.assertEqual((os.fsdecode(result), has_secret), ("given", False))
                self.assertNotIn("warning", messages)
                before = fingerprint(cell["g"], [cell["e"]], [], ())
                with mock.patch.dict(os.environ, MARK="other"):
                    self.assertEqual(fingerprint(cell["g"], [cell["e"]], [], ()), before)

    def test_an_alias_in_the_source_is_a_risk(self):
        bodies = ["from os import environ as e; e.get('MARK')", "get = os.environ.get; get('MARK')"]
        bodies += ["os.environb.get(b'MARK')"] * os.supports_bytes_environ
        for number, body in enumerate(bodies):
            with self.subTest(body):
                source = f"import os\ndef f(_): {body}"
                script = runpy.run_path(str(self.write(f"script{number}.py", source)), run_name="__main__")
                for variables in script, self.cell(source):
                    with self.assert_risks("unset:MARK"):
                        self.call(variables["f"], 0)

    def test_a_copy_is_refused_without_its_values(self):
        copies = ["os.environ.copy()", "[{**os.environ, 'X': '1'}]", "list(map('='.join, os.environ.items()))"]
        for value in copies + ["list(os.environb.items())"] * os.supports_bytes_environ:
            with self.subTest(value):
                with self.assertRaisesRegex(idlegrid.GridError, r"os.environ \(len, its arguments or env= hold a copy of your environment") as caught:
                    self.call(len, self.cell(f"{IMPORTS}e = {value}")["e"])
                self.assertNotIn(SECRET, str(caught.exception))
                self.assertEqual(self.grid.jobs, [])

    def test_names_or_one_variable_are_not_a_copy(self):
        self.assertEqual(self.call(len, [list(os.environ), {"MARK": SECRET}])[0], 2)
