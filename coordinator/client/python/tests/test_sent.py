"""The executor says which files and variables it sends."""

import argparse
import contextlib
import os
import sys
from pathlib import Path
from unittest import mock

import idlegrid
from fake_grid import GridTest
from idlegrid._server import Server


class Announcements(GridTest):
    def setUp(self):
        super().setUp()
        self.grid.files_server = self.enterContext(contextlib.closing(Server(local=True, context=None)))
        for name in ["data/a.csv", "data/private/pay.csv", "token.json", ".env", "src/shop/__init__.py", "src/shop/credentials.json"]:
            self.write(name, "")

    def messages(self, function, *items, **options):
        with self.executor(**options) as grid:
            for item in items:
                grid.submit(function, item).result()
        lines = self.stderr.getvalue().splitlines()
        return [line.removeprefix("idlegrid: ") for line in lines if "calls done" not in line]

    def test_named_files_get_one_line(self):
        self.assertEqual(self.messages(str, "data/a.csv", "data/a.csv", inputs=".env", env={"RATE": "2"}, group="hr"), [
            "sending the calls' code and values, and 2 files (0 bytes): .env, data/a.csv, and 1 variable: RATE, "
            "encrypted for this login and the machines of group hr"])

    def test_a_refusal_says_why_each_file_is_sent(self):
        sys.path.insert(0, str(self.project / "src"))
        function = self.cell("import pathlib, shop\nDATA = pathlib.Path('data')\nf = lambda options: [DATA, shop] and 1")["f"]
        with self.assertRaises(idlegrid.GridError) as caught:
            self.messages(function, argparse.Namespace(unused="token.json"), allow=["src", "data"])
        for text in ["shop/credentials.json (part of an imported package;", "data/private/pay.csv (in the folder data;", "token.json (an argument"]:
            self.assertIn(text, str(caught.exception))

    def test_folder_names_are_counted(self) -> None:
        self.write("out/old.txt", "")
        self.assertIn("no files, and 1 folder name, ", self.messages(str, "wc >out/a.txt")[0])

    def test_a_loop_repeats_the_summary_only_for_news(self):
        names = [self.write(f"many/{n}.txt", "").relative_to(self.project).as_posix() for n in range(5)]
        lines = self.messages(str, *names, Path("data/a.csv"))
        self.assertEqual([line.partition("): ")[2].partition(", readable")[0] for line in lines],
                         ["many/0.txt", "many/ (2 files)", "many/ (4 files)", "many/ (5 files), data/a.csv"])

    def test_a_password_inside_a_string_is_refused(self):
        self.enterContext(mock.patch.dict(os.environ, DB_PASSWORD="correct horse", REGION="north-east"))
        self.assertEqual(len(self.messages(len, "north-east:correct horse", env="DB_PASSWORD")), 1)
        self.assertRaisesRegex(idlegrid.GridError, r"DB_PASSWORD \(len or its arguments hold", self.messages, len, "north-east:correct horse")

    def test_the_environment_is_not_replaced_in_silence(self):
        self.assertIn("refer to os.environ, which is not sent", self.messages(len, os.environ)[0])

    def test_a_copy_with_lower_case_names_is_refused(self):
        self.enterContext(mock.patch.dict(os.environ, {f"RATE{n}": str(n) for n in range(5)}))
        self.assertRaisesRegex(idlegrid.GridError, "a copy of your environment", self.messages, len, {f"rate{n}": str(n) for n in range(5)})

    def test_local_calls_send_nothing(self):
        self.assertEqual(self.messages(str, "token.json", local=True), [])

    def test_a_hint_names_the_readers(self):
        with self.assert_risks("missing:.env", "hint: without group=, all machines of the grid can read the files and variables that you send"):
            self.messages(str, Path(".env"))
