"""Long work must reach the grid whole, so that it continues while the caller's computer sleeps."""

import itertools
import os
from unittest import mock

import joblib

import idlegrid
from fake_grid import TIMEOUT, GridTest
from idlegrid import _chunks, _joblib, _jobs, _pool, _scheduler, _sleep

MAY_SLEEP, STAY_ON = "continue if this computer sleeps", "must stay on for all calls to run: "


class Sleep(GridTest):
    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch.object(_sleep, "NOTE_SECONDS", 0))
        self.grid.paused = True

    def expect_note(self, text):
        self.until(lambda: text in self.stderr.getvalue())
        self.assertEqual(self.stderr.getvalue().count(text), 1)

    def age_jobs(self, executor, seconds=30):
        self.until(lambda: any(job.reason for job in executor._scheduler._jobs.copy()))
        self.now += seconds

    def expect_units(self, sizes):
        """Wait until the running jobs with the ordinary lifetime have units with these numbers of calls."""
        self.grid.wait_for(lambda: [n for job in self.grid.jobs if job.state == "running" and "keep" not in job.keys for n in job.calls] == sizes)

    def test_overdue_calls_are_all_submitted(self):
        with idlegrid.Pool() as pool:
            results = pool.imap(abs, range(6))
            self.expect_units([3, 3])
            self.age_jobs(pool._executor)
            self.expect_units([1] * 6)
            self.expect_note(MAY_SLEEP)
            self.grid.resume()
            self.assertEqual(list(results), list(range(6)))
        self.assertEqual(self.grid.states(), ["cancelled", "sealed"])

    def test_single_calls_keep_running_while_later_ones_follow_until_ctrl_c(self):
        with self.assertRaises(KeyboardInterrupt), self.executor() as grid:
            grid.map(abs, range(2))
            self.age_jobs(grid)
            self.until(lambda: all(job.is_overdue for job in grid._scheduler._jobs.copy()))
            for n in range(30):
                grid.submit(abs, n)
            self.expect_units([1] * 32)
            self.assertEqual(set(self.grid.states()), {"running"})
            raise KeyboardInterrupt
        self.assertEqual(set(self.grid.states()), {"cancelled"})

    def test_waiting_for_earlier_units_of_the_function_does_not_make_a_job_late(self):
        calls, other_calls = _chunks.Backlog(), _chunks.Backlog()

        def job_of(backlog, time_limit, **fields):
            return _jobs.Job("job", {n: _chunks.Unit(backlog, [], time_limit) for n in range(2)}, **{"is_unattended": False, **fields})

        for name, earlier, wait in [
            ("running units", job_of(calls, 60, state="running"), 60),
            ("another function", job_of(other_calls, 60, state="running"), 0),
            ("a job that is not admitted yet", job_of(calls, 60), 0),
            ("an unattended job, whose limits are not estimates", job_of(calls, 3600, state="running", is_unattended=True), 0),
        ]:
            with self.subTest(name):
                self.now, job = 0, job_of(calls, 240)
                job.admitted("running", 2, [earlier, job])
                self.now = wait + 240 + _jobs.OVERDUE_SECONDS
                self.assertFalse(job.is_late())
                self.now += 1
                self.assertTrue(job.is_late() and job.may_be_replaced())

    def measured_executor(self):
        self.grid.resume()
        grid = self.executor()
        grid.submit(abs, 1).result(TIMEOUT)
        self.grid.paused = True
        return grid

    def test_calls_that_proved_long_are_submitted_at_once(self):
        self.enterContext(mock.patch.multiple(_chunks, LONG_CALL_SECONDS=0, UNIT_SECONDS=1e-9))
        self.measured_executor().map(abs, range(40))
        self.expect_units([1] * 40)

    def test_a_long_call_after_short_ones_gets_the_ordinary_lifetime(self):
        grid = self.measured_executor()
        grid.submit(abs, 2)
        self.age_jobs(grid, 100)
        self.grid.wait_for(lambda: self.grid.states() == ["sealed", "cancelled", "running"])
        self.assertEqual([job.keys.get("keep") for job in self.grid.jobs], [None, "1d", None])

    def test_a_long_call_among_short_ones_restarts_only_once(self):
        self.enterContext(mock.patch.object(_chunks.Backlog, "mark_overdue"))  # as if a short call had returned just after it
        grid = self.measured_executor()
        grid.map(abs, range(6))
        self.age_jobs(grid, 200)
        self.expect_units([3, 3])
        self.age_jobs(grid, 200)
        self.expect_note(STAY_ON + "some calls wait")
        self.assertEqual(self.grid.states(), ["sealed", "cancelled", "running"])

    def test_a_long_timeout_or_an_expiry_gives_the_ordinary_lifetime(self):
        self.grid.resume()
        for threshold, endings, lifetimes in (1, [], [None]), (3600, ["expired"], ["1d", None]):
            with mock.patch.object(_scheduler, "LONG_TIMEOUT_SECONDS", threshold), self.executor(timeout=600) as grid:
                grid.submit(abs, 1).result(TIMEOUT)
                earlier = len(self.grid.jobs)
                self.grid.endings.extend(endings)
                grid.submit(abs, 2).result(TIMEOUT)
            self.assertEqual([job.keys.get("keep") for job in self.grid.jobs[earlier:]], lifetimes)

    def test_a_job_whose_file_has_changed_is_not_replaced(self):
        data = self.write("large.txt", "x" * (2 << 20)).relative_to(self.project)
        grid = self.executor()
        results = grid.map(os.path.getsize, [data] * 6)
        self.age_jobs(grid, 0)
        self.write("large.txt", "changed")
        self.age_jobs(grid)
        self.expect_note(STAY_ON + "some calls wait")
        self.grid.resume()
        self.assertEqual(list(results), [2 << 20] * 6)

    def test_notes_repeat_for_new_work_but_not_for_rounds(self):
        self.enterContext(mock.patch.object(_sleep, "time", mock.Mock(monotonic=lambda: self.now)))
        shown = {}
        notes = _sleep.SleepNotes(lambda notice: shown.setdefault(notice.topic, STAY_ON in notice.text), False)
        for pause, name, obstacle, expected in [(0, "f", "", [False]), (0, "f", "", []), (60, "f", "", [False]),
                                                (0, "g", "a limit", [True]), (0, "g", "", [False]), (0, "h", "", [False]),
                                                (0, "g", "a limit", [True]), (0, "g", "a limit", []), (0, "g", "", [])]:
            call, before = mock.Mock(), len(shown)
            call.function.name = name
            job = _jobs.Job("job", {0: _chunks.Unit(None, [call], 0)}, state="running")
            self.now += pause
            for jobs in [job], [job], []:
                notes.update(jobs, False, obstacle)
            self.assertEqual(list(shown.values())[before:], expected)

    def test_short_calls_that_only_waited_are_batched_again(self):
        self.enterContext(mock.patch.object(_jobs, "TINY_UNIT_SECONDS", TIMEOUT))
        grid = self.executor()
        results = grid.map(abs, range(3000))
        self.age_jobs(grid)
        self.expect_units([3] * 1000)
        self.expect_note(STAY_ON + "they are so many")
        self.grid.resume()
        self.assertEqual(list(results), list(range(3000)))
        grid.shutdown()
        self.assertEqual(self.grid.states()[:3], ["cancelled", "cancelled", "sealed"])

    def expect_no_replacement(self, grid, seconds, reason):
        results = grid.map(abs, range(6))
        self.age_jobs(grid, seconds)
        self.until(lambda: all(job.is_overdue for job in grid._scheduler._jobs.copy()))
        self.expect_note(STAY_ON + reason)
        self.grid.resume()
        self.assertEqual(list(results), list(range(6)))
        grid.shutdown()
        self.assertEqual(set(self.grid.states()), {"sealed"})

    def test_waking_does_not_discard_the_work_of_a_weekend(self):
        self.expect_no_replacement(self.executor(), 3 * 86400, "some calls wait")

    def test_a_held_job_is_not_replaced(self):
        self.grid.pause_reason = "the job is held; to continue it: gridctl release 1234"
        self.expect_no_replacement(self.executor(), 30, "some calls wait")

    def test_max_workers_still_applies(self):
        self.expect_no_replacement(self.executor(max_workers=2), 30, "it sends 2 at a time")
        self.assertNotIn(MAY_SLEEP, self.stderr.getvalue())

    def test_an_endless_iterable(self):
        with mock.patch.object(_pool, "READ_AHEAD", 4), idlegrid.Pool() as pool:
            pool.imap(abs, itertools.count())
            self.expect_note(STAY_ON + "imap")
            self.assertNotIn(MAY_SLEEP, self.stderr.getvalue())

    def test_joblib(self):
        for pre_dispatch, note in ("2*n_jobs", MAY_SLEEP), (2, STAY_ON + "joblib"):
            self.assertNotIn(STAY_ON, self.stderr.getvalue())
            grid, self.grid.paused = self.executor(), True
            with mock.patch.object(_joblib, "Executor", mock.Mock(return_value=grid, _max_workers=4096)):
                results = joblib.Parallel(backend="idlegrid", pre_dispatch=pre_dispatch, return_as="generator")(
                    joblib.delayed(abs)(n) for n in range(3))
                self.age_jobs(grid)
                self.expect_note(note)
                self.grid.resume()
                self.assertEqual(list(results), [0, 1, 2])
            grid.shutdown()
            self.assertEqual(grid._scheduler.feeders.reason(), "")
