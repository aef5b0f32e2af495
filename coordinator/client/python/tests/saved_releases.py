"""Opens the named maps that each release has saved. make save-release has run them on a real grid; see package savedtest.

The maps' function returns random data, so a call that runs again gives another result. No date is saved with a map.
"""

import contextlib
import importlib
import io
import json
import shutil
import tarfile
from pathlib import Path

import idlegrid
from fake_grid import GridTest

ARCHIVES = Path(__file__).resolve().parents[3] / "internal/savedtest/testdata"
# These are the first releases that have a feature, by the last part of their version.
HAS_PYTHON = 1132
SAVES_PRINTED_TEXT = 1935


class DownloadedJob:
    """A job that a release has submitted, and whose units have run since."""

    def __init__(self, folder):
        self.keys = {"name": folder.name}
        self.units = sorted(folder.glob("units/*"))
        self.state = "running"

    def run(self, number, results):
        shutil.copytree(self.units[number], results, dirs_exist_ok=True)
        return {"status": "accepted"}


class SavedMaps:
    """The tests of one release, for a subclass of GridTest."""

    archive: Path
    number: int

    def setUp(self):
        super().setUp()
        with tarfile.open(self.archive) as archive:
            for member in archive:
                if not member.isdir() and member.name.startswith("python/"):
                    path = self.root / member.name.removeprefix("python/")
                    path.parent.mkdir(parents=True, exist_ok=True)
                    path.write_bytes(archive.extractfile(member).read())
        importlib.invalidate_caches()
        self.draw = importlib.import_module("draws").draw

    def run_map(self, name, sizes):
        with contextlib.redirect_stdout(io.StringIO()) as stdout, self.executor() as grid:
            results = list(grid.map(self.draw, sizes, name=name))
        printed = [f"drawing {size}" for size in sizes] if self.number >= SAVES_PRINTED_TEXT else []
        self.assertCountEqual(stdout.getvalue().splitlines(), printed)
        self.assertNotIn("warning", self.stderr.getvalue())
        return results

    def test_a_finished_map_needs_no_job(self):
        saved = [tuple(result) for result in json.loads((self.root / "finished.json").read_text())]
        self.assertEqual([size for size, _ in saved], [4, 5, 6])
        self.assertEqual(self.run_map("finished", [4, 5, 6]), saved)
        self.assertEqual(self.grid.jobs, [])

    def test_an_unfinished_map_collects_its_job(self):
        saved_jobs = [DownloadedJob(folder) for folder in self.root.glob("jobs/*")]
        self.grid.jobs.extend(saved_jobs)
        returned = b"".join(path.read_bytes() for path in self.root.glob("jobs/*/units/*/out/results.bin"))
        results = self.run_map("pending", [7, 8])
        self.assertEqual([(size, len(drawn)) for size, drawn in results], [(7, 14), (8, 16)])
        for _, drawn in results:
            self.assertIn(drawn.encode(), returned)
        self.assertEqual(self.run_map("pending", [7, 8]), results)
        self.assertEqual(self.grid.states(), ["sealed"] * len(saved_jobs))

    def test_changed_calls_are_refused(self):
        self.assertRaisesRegex(idlegrid.GridError, "have changed", self.run_map, "finished", [4, 5, 7])


def load_tests(loader, tests, pattern):
    """Add the tests of each release. The tests of package savedtest check that none is missing."""
    numbers = {archive: int(archive.name.partition("-")[0].rpartition(".")[2]) for archive in sorted(ARCHIVES.glob("*.tar.gz"))}
    if HAS_PYTHON not in numbers.values():
        raise FileNotFoundError(f"{ARCHIVES} lacks the first release with Python")
    for archive, number in numbers.items():
        if number >= HAS_PYTHON:
            case = type(f"Release{number}", (SavedMaps, GridTest), {"archive": archive, "number": number})
            tests.addTests(loader.loadTestsFromTestCase(case))
    return tests
