import contextlib
import io
import os
import sys
import unittest
from unittest import mock

import idlegrid
from fake_grid import ProjectTest
from idlegrid import _progress
from idlegrid._server import Server

HELLO = '{"event":"hello","protocol":1,"revision":2,"cores":2,"scratch":".","secret_names":{},"cache":"."}'


@unittest.skipUnless(os.name == "posix", "the stand-in for gridctl is a script")
class Protocol(ProjectTest):
    def start(self, script):
        self.write("gridctl", f"#!{sys.executable} -u\n{script}").chmod(0o755)
        with mock.patch.dict(os.environ, PATH=str(self.project)):
            server = Server(local=False, context=None)
        self.addCleanup(server.close)
        return server

    def test_errors_at_the_start(self):
        for script, message in [
            ("import sys; sys.exit('unknown command serve')", "unknown command serve\nhint: upgrade gridctl"),
            ("""print('{"event":"error","kind":"denied","message":"not logged in","hint":"log in"}')""", "not logged in\nhint: log in"),
            ("""print('{"event":"hello","protocol":2,"revision":1,"version":"9"}')""", "cannot use gridctl 9"),
            ("""print('{"event":"hello","protocol":1,"version":"0.0.2103"}')""", "cannot use gridctl 0.0.2103\nhint: install both"),
            ("""print('{"event":"hello","protocol":1,"revision":2,"version":"0.0.2900"}')""", "cannot use gridctl 0.0.2900"),
        ]:
            self.assertRaisesRegex(idlegrid.GridError, message, self.start, script)
        with mock.patch.dict(os.environ, PATH=""):
            self.assertRaisesRegex(idlegrid.GridError, "not on PATH", idlegrid.Executor)

    def test_users_of_one_login_share_a_process(self):
        script = f"print('{HELLO}'); input()"
        self.enterContext(mock.patch.dict(os.environ, GRID_CONFIG=str(self.project / "login")))
        servers = [self.start(script) for _ in range(20)]
        self.assertEqual((len({s._process for s in servers}), len({s.scratch for s in servers})), (1, 20))
        self.write("login/context", "other")
        self.assertIsNot(self.start(script)._process, servers[0]._process)

    def test_the_end_of_gridctl_ends_every_request(self):
        server = self.start(f"""print('{HELLO}'); input(); print('{{"event":"pool","cores":7}}\\npanic: x\\n{{"event":"res', end='')""")
        for _ in range(2):
            [event] = server.follow("check")
            self.assertIn("gridctl ended unexpectedly\npanic: x", event["message"])
        self.assertEqual(server.cores, 7)


class Progress(unittest.TestCase):
    def shown(self, steps, enabled=True, screen=False):
        progress = _progress.Progress(enabled)
        with contextlib.redirect_stderr(io.StringIO()) as stderr, mock.patch.object(_progress, "_is_screen", lambda: screen):
            for now, *state in steps:
                with mock.patch.object(_progress.time, "monotonic", lambda: now):
                    progress.update(*state, is_over=state[0] == state[1])
        return stderr.getvalue().replace("idlegrid: ", "")

    def test_lines(self):
        long_map = [(0, 0, 9, ""), (3, 0, 9, "busy"), (4, 1, 9, "busy"), (40, 5, 9, ""), (41, 9, 9, "")]
        self.assertEqual(self.shown([(0, 0, 9, ""), (1, 5, 9, ""), (1.5, 9, 9, "")]), "")
        self.assertEqual(self.shown(long_map, enabled=False), "")
        self.assertEqual(self.shown(long_map), "waiting: busy\n0 of 9 calls done\n5 of 9 calls done\n9 of 9 calls done\n")
        self.assertRegex(self.shown(long_map, screen=True), "^waiting: busy\n0 of 9 calls done\r +\r1 of .*\r9 of 9 calls done\n$")
