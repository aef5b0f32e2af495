import os
import shutil
import subprocess
import sys
from pathlib import Path
from unittest import mock

import idlegrid
from fake_grid import GridTest, ProjectTest
from idlegrid._encode import encode_result
from idlegrid._fingerprint import _Hasher, fingerprint
from idlegrid._named import NamedMap

CELL = "FACTOR = 2\ndef scale(n):\n    return FACTOR * n\n"


class NamedMaps(GridTest):
    def start_and_leave(self):
        self.grid.paused = True
        with self.assertRaises(KeyboardInterrupt), self.executor() as grid:
            grid.map(self.cell(CELL, "<first kernel>")["scale"], range(3), name="x")
            raise KeyboardInterrupt
        self.grid.resume()

    def run_map(self, cell=CELL, items=range(3), **options):
        with self.executor() as grid:
            return list(grid.map(self.cell(cell, "<second kernel>")["scale"], items, name="x", **options))

    def test_a_restart_attaches_and_then_needs_no_job(self):
        self.start_and_leave()
        for _ in range(2):
            self.assertEqual(self.run_map(), [0, 2, 4])
            self.assertEqual(self.grid.states(), ["sealed"])
        self.assertEqual(self.grid.jobs[0].calls, [1, 1, 1])
        self.assertNotIn("keep", self.grid.jobs[0].keys)
        self.assertEqual(os.listdir(".idlegrid/x/jobs"), [])

    def test_a_job_that_has_ended_or_is_unknown_runs_again(self):
        for change in ({"state": "cancelled"}, {"state": "expired"}, {"keys": {"name": "other"}}):
            with self.subTest(change=change):
                self.start_and_leave()
                vars(self.grid.jobs[-1]).update(change)
                self.assertEqual(self.run_map(), [0, 2, 4])
                self.assertEqual(os.listdir(".idlegrid/x/jobs"), [])
                shutil.rmtree(".idlegrid")

    def test_another_executor_finishes_the_job_during_a_resume(self):
        self.start_and_leave()

        def list_jobs_and_finish_them(named):
            patch.stop()
            names = named.job_names()
            self.assertEqual((len(names), self.run_map(), named.job_names()), (1, [0, 2, 4], []))
            return names

        patch = mock.patch.object(NamedMap, "job_names", list_jobs_and_finish_them)
        patch.start()
        self.addCleanup(patch.stop)
        self.assertEqual((self.run_map(), self.grid.states()), ([0, 2, 4], ["sealed"]))

    def test_changed_calls_are_refused_and_lose_nothing(self):
        self.run_map()
        self.assertRaisesRegex(idlegrid.GridError, "have changed", self.run_map, CELL.replace("2", "3"))
        self.assertRaisesRegex(idlegrid.GridError, "have changed", self.run_map, items=[0, 1, 5])
        self.assertRaisesRegex(idlegrid.GridError, "3 calls, and now has 4", self.run_map, items=range(4), ignore_changes=True)
        self.assertEqual(self.run_map(CELL.replace("2", "3"), ignore_changes=True), [0, 2, 4])
        self.assertRaisesRegex(idlegrid.GridError, "have changed", self.run_map)  # Its results may now be of both versions.

    def test_a_refused_job_is_an_error_of_map(self):
        self.grid.refusals.append("denied")
        self.assertRaisesRegex(idlegrid.GridError, "refused", self.executor().map, abs, [1], name="x")

    def test_an_earlier_map_of_the_name_cannot_add_results(self):
        earlier = NamedMap("x")
        earlier.open("0" * 64, list("abc"), False, None)
        idlegrid.forget("x")
        self.start_and_leave()
        earlier.save({0: (encode_result("old", (), False), b"")})
        self.assertEqual(self.run_map(), [0, 2, 4])

    def test_a_full_disk_fails_the_map_and_keeps_its_job(self):
        with mock.patch.object(NamedMap, "save", side_effect=OSError("disk full")):
            self.assertRaisesRegex(idlegrid.GridError, "disk full", self.run_map)
        self.assertEqual((self.run_map(), self.grid.states()), ([0, 2, 4], ["sealed"]))

    def test_a_local_run_keeps_the_record_of_a_job(self):
        self.start_and_leave()
        with self.executor(local=True) as local:
            list(local.map(self.cell(CELL)["scale"], range(3), name="x"))
        idlegrid.forget("x")
        self.assertEqual(self.grid.jobs[0].state, "cancelled")

    def test_results_follow_their_arguments(self):
        self.start_and_leave()
        self.assertIn("the map x keeps running", self.stderr.getvalue())
        self.assertEqual(self.run_map(items=[2, 0, 1]), [4, 0, 2])
        self.assertEqual(self.run_map(items=[7, 2, 0], ignore_changes=True), [2, 4, 0])

    def test_a_finished_map_needs_no_packages(self):
        self.run_map()
        self.grid.missing_package = "cloudpickle"
        self.enterContext(mock.patch.object(idlegrid._packages, "is_pure", return_value=False))
        self.assertEqual(self.run_map(), [0, 2, 4])
        self.assertRaisesRegex(idlegrid.GridError, "no cloudpickle", self.executor().map, abs, [1], name="new")
        self.assertEqual(os.listdir(".idlegrid"), ["x"])

    def test_forget_right_after_a_repeated_map(self):
        grid = self.executor()
        for _ in range(2):
            list(grid.map(abs, [1, 2], name="x"))
        idlegrid.forget("x")
        self.assertEqual(list(grid.map(abs, [-3], name="x")), [3])

    def test_a_changed_file_is_refused(self):
        path = self.write("a.txt", "old")
        grid = self.executor()
        self.assertEqual(list(grid.map(Path.read_text, [path], name="x")), ["old"])
        path.write_text("new")
        self.assertRaisesRegex(idlegrid.GridError, "have changed", grid.map, Path.read_text, [path], name="x")

    def test_only_failed_and_damaged_results_run_again(self):
        cell = "def scale(n):\n    return 1 / (2 - n)\n"
        self.assertRaises(ZeroDivisionError, self.run_map, cell)
        os.truncate(next(Path(".idlegrid/x/results").glob("*-0-1")), 17)
        self.assertRaises(ZeroDivisionError, self.run_map, cell)
        self.assertEqual([job.calls for job in self.grid.jobs], [[1, 1, 1], [1, 1]])

    def test_a_refused_result_can_be_read_with_trust_without_running_again(self):
        self.assertRaises(idlegrid.UntrustedResultError, list, self.executor().map(lambda n: len, [1], name="x"))
        self.assertEqual(list(self.executor(trust_results=True).map(lambda n: len, [1], name="x")), [len])
        self.assertEqual(len(self.grid.jobs), 1)

    def test_forget_cancels_and_deletes(self):
        self.start_and_leave()
        idlegrid.forget("x")
        self.assertEqual(self.grid.states(), ["cancelled"])
        self.assertEqual(self.run_map(items=[7]), [14])

    def test_damaged_state_is_named(self):
        self.start_and_leave()
        for path in [*Path(".idlegrid/x/jobs").iterdir(), Path(".idlegrid/x/map.json")]:
            path.write_text("[[9")
            self.assertRaisesRegex(idlegrid.GridError, f"{path.name} is damaged", self.run_map)

    def test_names_stay_inside_their_folder(self):
        for name in ("", "..", "a/b", "a\\b", ".x", "x.", "x" * 49):
            self.assertRaises(ValueError, idlegrid.forget, name)


NOTEBOOK = """
import collections, dataclasses, enum, functools, re, typing
import numpy as np, pandas as pd
from sklearn.linear_model import Ridge
class Colour(enum.Enum):
    RED = 1
@dataclasses.dataclass(frozen=True)
class Config:
    rate: float = 0.5
    tags: typing.Optional[frozenset] = frozenset("abcdef")
    @property
    def double(self): return 2 * self.rate
    @classmethod
    def make(cls): return cls()
Pair = collections.namedtuple("Pair", "a b")
WORD = re.compile("[a-z]+")
@functools.cache
def helper(n):
    return 1 if n in {"x", "y", "z"} else helper("x")
def outer(limit):
    @functools.wraps(re.sub)
    def fit(item, weight=7):
        return [helper(n) for n in item], Config.make(), Colour.RED, Pair(limit, WORD), np.sum
    fit.offset = 20
    return fit
value = functools.partial(outer(10), weight=8), [np.arange(12).reshape(3, 4).T, pd.DataFrame({"a": ["p", "q"]}), Ridge(alpha=4)]
"""


class Fingerprints(ProjectTest):
    def of(self, source):
        return fingerprint(*self.cell(source)["value"], [], {"__main__"})

    def test_equal_in_other_processes(self):
        digests = {str(self.of(NOTEBOOK))}
        for seed in range(2):
            script = self.write(f"kernel{seed}.py", "\n" * seed + NOTEBOOK + "from idlegrid._fingerprint import fingerprint\n"
                                                    "print(fingerprint(*value, [], {'__main__'}))")
            digests.add(subprocess.check_output([sys.executable, script], env=os.environ | {"PYTHONHASHSEED": str(seed)}, text=True).strip())
        self.assertEqual(len(digests), 1)

    def test_every_change_counts(self):
        original = self.of(NOTEBOOK)
        self.assertEqual(self.of(NOTEBOOK), original)
        for old, new in [("RED = 1", "RED = 2"), ("0.5", "0.6"), ("abcdef", "abcdeg"), ("2 * self", "3 * self"), ("a-z", "a-y"), ('"z"', '"w"'),
                         ("outer(10)", "outer(11)"), ("= 20", "= 21"), ("weight=7", "weight=6"), ("weight=8", "weight=9"), ("np.sum", "np.max"),
                         ("arange(12)", "arange(1, 13)"), ('"q"', '"r"'), ("alpha=4", "alpha=5"), ("return cls()", "return cls(1)")]:
            with self.subTest(change=new):
                self.assertNotEqual(self.of(NOTEBOOK.replace(old, new)), original)

    def test_items_with_cycles_keep_their_digests_in_any_order(self):
        sites = [{"name": name} for name in "ab"]
        for site in sites:
            site["run"] = [site]
        runs = [site["run"] for site in sites]
        whole, items = fingerprint(sites, runs, [], ())
        self.assertEqual(fingerprint(sites, runs[::-1], [], ()), (whole, items[::-1]))
        self.assertNotEqual(*items)

    def test_the_state_of_a_module_does_not_count(self):
        self.write("tool.py", "import functools\nSEEN = []\n@functools.cache\ndef f(n): SEEN.append(n)\n")
        import tool
        before = fingerprint(tool.f, [], [], {"tool"})
        tool.f(1)
        self.assertEqual(fingerprint(tool.f, [], [], {"tool"}), before)

    def test_shared_instances_of_a_class_with_a_cycle_are_hashed_once(self):
        names = self.cell("import dataclasses\n@dataclasses.dataclass(frozen=True)\nclass Row:\n    n: int\nrows = [Row(1)]")
        with mock.patch.object(_Hasher, "_parts", autospec=True, side_effect=_Hasher._parts) as parts:
            fingerprint(len, [(n, names["rows"]) for n in range(5)], [], {"__main__"})
        self.assertEqual(sum(call.args[1] is names["rows"] for call in parts.call_args_list), 1)
