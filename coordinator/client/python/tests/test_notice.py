"""Notices: their translation from gridctl's events, and when they are shown."""

import contextlib
import io
import unittest

from idlegrid._notice import Notice, info, namesake_in, notice_of, warning
from idlegrid._progress import Progress


class NoticeTest(unittest.TestCase):
    def setUp(self):
        self.stderr = self.enterContext(contextlib.redirect_stderr(io.StringIO()))

    def test_a_namesake_is_recognised(self):
        self.assertEqual(namesake_in({"message": "warning: the conda package for ninja is not a Python package; send it"}), "ninja")

    def test_fields_count_more_than_words(self):
        self.assertEqual(notice_of({"message": "wrote a", "level": "warning", "text": "a", "hint": "b"}), warning("a", "b"))

    def test_a_named_warning_is_a_note_that_always_appears(self):
        Progress(False).note(notice_of({"level": "warning", "text": "a", "name": "harmless"}))
        self.assertEqual(self.stderr.getvalue(), "idlegrid: note: a\n")

    def test_the_level_decides_what_is_shown(self):
        for progress in Progress(False), Progress(True):
            for notice in 2 * [info("warnings.py is sent"), Notice("detail", "hidden"), warning("a", "b")]:
                progress.note(notice)
        warned = "idlegrid: warning: a\nhint: b\n"
        self.assertEqual(self.stderr.getvalue(), warned + "idlegrid: warnings.py is sent\n" + warned)

    def test_only_warnings_that_may_have_scrolled_away_are_repeated(self):
        progress = Progress(True)
        progress.note(warning("first", "remedy"))
        progress.results_delivered()
        progress.note(warning("second"))
        progress.repeat_warnings()
        self.assertEqual(self.stderr.getvalue().partition("second\n")[2], "idlegrid: earlier in this run:\nidlegrid: warning: first\n")
