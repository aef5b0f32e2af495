import random
import unittest
from collections import deque
from pathlib import Path
from unittest import mock

from idlegrid import _chunks, _pacing
from idlegrid._calls import Call
from idlegrid._chunks import Backlog
from idlegrid._files import Attachment
from idlegrid._pickling import Pickled

FUNCTION = mock.Mock()


def backlog(calls, seconds=None, attachments=lambda n: ()):
    return Backlog(deque(Call(FUNCTION, Pickled(b"x", attachments(n)), n) for n in range(calls)), call_seconds=seconds)


class Chunks(unittest.TestCase):
    def test_sizes(self):
        for name, calls, seconds, slots, timeout, sizes, time_limit in [
            ("unmeasured calls are shared out, with a short limit", 100, None, 2, 600, [50, 50], 2),
            ("never fewer units than slots", 8, 0.001, 4, 600, [2] * 4, 2),
            ("equal units of at most 30 s", 200, 0.5, 2, 600, [50] * 4, 50),
            ("four waves at a time", 10_000, 1, 2, 600, [30] * 8, 60),
            ("long calls run singly", 5, 100, 8, 600, [1] * 5, 200),
            ("a short timeout shortens units", 8, 1, 2, 8, [2] * 4, 4),
        ]:
            with self.subTest(name):
                units = backlog(calls, seconds).take_units(slots, timeout)
                self.assertEqual(([len(unit.calls) for unit in units], units[0].time_limit), (sizes, time_limit))

    def test_long_work(self):
        for calls, seconds, is_long in (9, None, False), (9, 1, False), (1, 60, True), (1000, 1, True), (1000, 0.01, False):
            self.assertEqual(backlog(calls, seconds).is_long(2), is_long, (calls, seconds))

    def test_unattended_sizes(self):
        for name, calls, seconds, slots, count, size in [
            ("overdue calls run singly", 1000, None, 1, 1000, 1),
            ("unless they are very many", 20_000, None, 2, 1000, 20),
            ("a large grid gets more units", 6400, None, 100, 6400, 1),
            ("short calls keep their batches", 3000, 1, 2, 100, 30),
            ("units grow to fit one job", 20_000, 60, 2, 10_000, 2),
            ("calls of hours take several jobs instead", 20_000, 7200, 2, 10_000, 1),
        ]:
            with self.subTest(name):
                units = backlog(calls, seconds).take_unattended(slots, 86400)
                self.assertEqual((len(units), {(len(unit.calls), unit.time_limit) for unit in units}), (count, {(size, 3600)}))

    def test_only_a_calls_own_data_limits_a_unit(self):
        def file(key):
            return (Attachment(str(key), Path(), 10 << 20),)

        self.assertEqual([len(u.calls) for u in backlog(100, None, file).take_units(2, 600)], [3, 3])
        self.assertEqual([len(u.calls) for u in backlog(100, None, lambda n: file(0)).take_units(2, 600)], [50, 50])

    def test_the_next_job_waits_until_no_unit_is_queued(self):
        for seconds, running, wanted in [(None, 1, True), (None, 2, False), (1, 2, True), (1, 3, False)]:
            calls = backlog(9, seconds)
            calls.running_units = running
            self.assertEqual(calls.wants_units(2), wanted, (seconds, running))

    def test_the_first_call_of_a_unit_counts_only_alone(self):
        measured = Backlog()
        measured.record([9, 1, 1])
        measured.record([3])
        self.assertEqual(measured.call_seconds, 2)

    def test_every_call_is_taken_once(self):
        for seed in range(100):
            rng = random.Random(seed)
            count, slots, size = rng.randint(1, 300), rng.choice([1, 2, 7, 500]), rng.choice([1, 1 << 20, 1 << 31])
            calls = backlog(count, rng.choice([None, 1e-6, 0.3, 1e4]), lambda n: (Attachment(str(n), Path(), size),))
            for call in rng.sample(list(calls.waiting), count // 10):
                call.alone = True
            taken = []
            while calls.wants_units(slots):
                units = rng.choice([calls.take_units, calls.take_unattended])(slots, 600)
                self.assertEqual(calls.running_units, len(units), seed)
                self.assertTrue(units and all(u.calls and (len(u.calls) == 1 or not any(c.alone for c in u.calls)) for u in units), seed)
                taken += [call.index for unit in units for call in unit.calls]
                calls.running_units = 0
            self.assertEqual(sorted(taken), list(range(count)), seed)

    def test_a_named_map_fits_one_job(self):
        units = backlog(2 * _chunks.MAX_JOB_UNITS).take_all(600)
        self.assertEqual((len(units), {len(unit.calls) for unit in units}), (_chunks.MAX_JOB_UNITS, {2}))


class Pacing(unittest.TestCase):
    def test_only_live_jobs_delay_the_next_one(self):
        pacer = _pacing.Pacer()
        for now in range(5001):
            pacer.submitted(now)
            pacer.admitted()
        self.assertEqual([pacer.next_job_at(live) for live in (0, 10, _pacing.MAX_LIVE_JOBS)], [5000, 5005, float("inf")])

    def test_calls_are_gathered_but_not_forever(self):
        pacer = _pacing.Pacer()
        pacer.calls_arrived(10)
        self.assertEqual(pacer.next_job_at(0), 10.05)
        pacer.calls_arrived(10.99)
        self.assertEqual(pacer.next_job_at(0), 11)

    def test_jobs_ahead_gather_longer_and_leave_room(self):
        pacer = _pacing.Pacer()
        pacer.calls_arrived(10)
        self.assertEqual([pacer.next_job_at(live, is_ahead=True) for live in (0, _pacing.MAX_JOBS_AHEAD)], [11, float("inf")])
        self.assertEqual(pacer.next_job_at(_pacing.MAX_JOBS_AHEAD), 10.05)

    def test_refusals_back_off(self):
        pacer, delays = _pacing.Pacer(), []
        for _ in range(8):
            pacer.refused(0)
            delays.append(pacer.next_job_at(0))
        self.assertEqual(delays, [1, 2, 4, 8, 16, 32, 60, 60])
