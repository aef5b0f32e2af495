import unittest
from unittest import mock

from idlegrid._calls import Call
from idlegrid._trials import MAX_FIRST_ROUND_TRIALS, Trials


class FirstRound(unittest.TestCase):
    def setUp(self):
        self.trials, self.calls = Trials(), []

    def submit_and_observe(self):
        self.calls.append(call := Call(mock.Mock(), None, 0))
        self.trials.add_calls([call])
        self.trials.add_review({}, [])
        return call.function in self.trials.first_round

    def test_it_ends_with_its_last_call(self):
        self.assertTrue(self.submit_and_observe() and self.submit_and_observe())
        self.calls[0].future.set_result(None)
        self.assertTrue(self.submit_and_observe())
        self.calls[-1].future.set_result(None)
        self.assertFalse(self.submit_and_observe() or self.submit_and_observe())

    def test_it_ends_in_a_steady_stream(self):
        self.assertEqual(sum(self.submit_and_observe() for _ in range(100)), MAX_FIRST_ROUND_TRIALS)
