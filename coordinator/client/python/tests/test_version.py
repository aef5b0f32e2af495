"""The package has the version of the checkout that it was built from."""

import os
import runpy
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path
from unittest import mock

# The tests run against a wheel, in which a constant replaces this module.
_find_version = runpy.run_path(str(Path(__file__).parent.parent / "idlegrid" / "_version.py"))["_find_version"]

PACKAGE = "coordinator/client/python/idlegrid"


def git(folder, *args):
    options = ["-c", "user.name=test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"]
    subprocess.run(["git", "-C", folder, *options, *args], check=True, capture_output=True)


class VersionTest(unittest.TestCase):
    @unittest.skipIf(os.name == "nt" and not shutil.which("git"), "needs git")
    def test_a_checkout_counts_its_commits(self):
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.assertEqual(_find_version(root / PACKAGE), "0.0.0")
        git(root, "init")
        for _ in range(2):
            git(root, "commit", "--allow-empty", "-m", "change")
        self.assertEqual(_find_version(root / PACKAGE), "0.0.2")
        git(root, "clone", "--depth=1", root.as_uri(), "shallow")
        self.assertEqual(_find_version(root / "shallow" / PACKAGE), "0.0.0")

    def test_an_installed_package_has_the_version_of_its_build(self):
        with mock.patch("importlib.metadata.version", return_value="0.0.7"):
            self.assertEqual(_find_version(Path("/venv/site-packages/idlegrid")), "0.0.7")
