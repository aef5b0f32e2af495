import _thread
import decimal
import inspect
import itertools
import multiprocessing
import multiprocessing.pool
import os
import pickle
import queue
import signal
import subprocess
import sys
import threading
import time
from multiprocessing.shared_memory import SharedMemory
from pathlib import Path
from unittest import mock

import numpy as np

import idlegrid
from fake_grid import TIMEOUT, GridTest, ProjectTest
from idlegrid import _pool

TASKS = """
import pathlib, time
calls = 0

def count(_):
    global calls
    calls += 1
    return calls

def read(name, times=1):
    return pathlib.Path(name).read_text() * times

def mark(name):
    if not name:
        raise KeyError(name)
    time.sleep(0.3)
    pathlib.Path(name).write_text("done")
"""
INITIALIZING_SCRIPT = """
factor = None

def start(value):
    global factor, offset
    factor, offset = value, 1

def scale(n, more=0):
    return n * factor + offset + more

if __name__ == "__main__":
    with Pool(1, start, (10,)) as pool:
        print(pool.map(scale, [1]), pool.starmap(scale, [(2, 2)]), list(pool.imap(scale, iter([3]))), pool.apply(scale, [4]), factor)
"""
CLASS_SCRIPT = """
import dataclasses, enum

class Kind(enum.Enum):
    FIXED = 100

@dataclasses.dataclass
class Loan:
    kind: Kind
    rate, fees = 0, []

def start(rate):
    Loan.rate = rate
    Loan.fees.append(1)

def cost(loan):
    return loan.kind.value * loan.rate + sum(loan.fees)

if __name__ == "__main__":
    with Pool(1, start, (8,)) as pool:
        print(pool.map(cost, [Loan(Kind.FIXED), Loan(Kind.FIXED)]))
"""
PRINTING_SCRIPT = """
import logging, sys
logging.basicConfig(stream=sys.stdout, format="%(message)s")

def report(n):
    for row in range(5000):
        print(n, row, "x" * 100)
    logging.warning("logged %d", n)

if __name__ == "__main__":
    print("header", flush=True)
    with Pool(1) as pool:
        pool.map(report, range(4))
    print("footer")
"""
UNJOINED_SCRIPT = """
import atexit, time, weakref
if __name__ == "__main__":
    pause()
    pool = Pool(1)
    pool.apply_async(time.sleep, [1000], callback=print, error_callback=print)
    atexit.register(weakref.finalize._exitfunc)  # Finalizers stop working first, as in a script whose imports have made none.
"""


def outcomes(results):
    """Return the values and the names of the errors of an imap."""
    found = []
    while True:
        try:
            found.append(results.next(TIMEOUT))
        except StopIteration:
            return found
        except (ValueError, KeyError) as error:
            found.append(type(error).__name__)


def broken_items():
    yield "1"
    raise KeyError("no more")


class Cases:
    """The behaviour that both pools have."""

    def setUp(self):
        super().setUp()
        self.write("tasks.py", TASKS)
        self.tasks = __import__("tasks")

    def pool(self, processes=2, **options):
        pool = self.new_pool(processes, **options)
        self.addCleanup(pool.terminate)
        return pool

    def run_script(self, text):
        ran = subprocess.run([sys.executable, self.write("script.py", self.IMPORT + text)], capture_output=True, text=True, timeout=TIMEOUT)
        self.assertEqual(ran.returncode, 0, ran.stderr)
        return ran

    def test_values(self):
        pool = self.pool(context=multiprocessing.get_context("spawn"))
        self.assertEqual(pool.apply(int, ["ff"], {"base": 16}), 255)
        self.assertEqual(pool.map(len, iter([(1, 2), ()]), 5), [2, 0])
        self.assertEqual(pool.starmap(max, [(1, 2), [3, 5, 4], "ab"]), [2, 5, "b"])
        self.assertEqual(list(pool.imap(abs, range(-5, 0), 2)), [5, 4, 3, 2, 1])
        self.assertCountEqual(pool.imap_unordered(abs, {-1, -2}), [1, 2])

    def test_no_items(self):
        pool, seen = self.pool(), []
        result = pool.map_async(abs, [], callback=seen.append)
        self.assertEqual((result.ready(), result.successful(), result.get(), seen), (True, True, [], []))
        self.assertEqual(outcomes(pool.imap(abs, [])) + outcomes(pool.imap_unordered(abs, iter([]))), [])

    def test_invalid_arguments(self):
        self.assertRaises(ValueError, self.pool, 0)
        self.assertRaises(ValueError, self.pool, maxtasksperchild=0)
        self.assertRaises(TypeError, self.pool, initializer=1)
        pool = self.pool()
        self.assertRaises(ValueError, pool.imap, abs, [1], 0)
        self.assertRaises(TypeError, pool.map_async, abs, 1)
        self.assertRaises(TypeError, pool.imap(abs, 1).next, TIMEOUT)
        self.assertRaises(TypeError, pool.starmap_async(abs, [1]).get, TIMEOUT)
        self.assertRaises(NotImplementedError, pickle.dumps, pool)

    def test_one_callback_runs_before_each_result_is_ready(self):
        pool, values, errors = self.pool(), [], []
        callbacks = {"callback": values.append, "error_callback": errors.append}
        self.assertIs(pool.starmap_async(pow, [(2, 3), (3, 2)], **callbacks).get(TIMEOUT), values[0])
        results = [pool.apply_async(int, "1", **callbacks), pool.apply_async(int, "x", **callbacks), pool.map_async(int, "1xy", **callbacks)]
        pool.close()
        pool.join()
        self.assertEqual([result.successful() for result in results], [True, False, False])
        self.assertEqual((values, list(map(type, errors))), ([[8, 9], 1], [ValueError] * 2))
        self.assertRaisesRegex(ValueError, "'x'", results[1].get)

    def test_a_callback_submits_and_terminates(self):
        pool, later = self.pool(), queue.Queue()
        pool.apply_async(abs, [-2], callback=lambda n: later.put(pool.apply_async(pow, (n, 3), callback=lambda _: pool.terminate())))
        with self.assertNoLogs("concurrent.futures"):
            self.assertEqual(later.get(timeout=TIMEOUT).get(), 8)
            pool.join()

    def test_map_raises_after_all_calls_have_ended(self):
        options = {"accept_risks": "lost:files"} if isinstance(self, GridTest) else {}  # The fake grid's units can write anywhere.
        self.assertRaises(KeyError, self.pool(**options).map, self.tasks.mark, ["", str(self.root / "marked")], 1)
        self.assertEqual((self.root / "marked").read_text(), "done")

    def test_imap_continues_after_an_error(self):
        pool = self.pool()
        self.assertEqual(outcomes(pool.imap(int, ["1", "x", "3"])), [1, "ValueError", 3])
        self.assertCountEqual(outcomes(pool.imap_unordered(int, iter("1x3"))), [1, "ValueError", 3])
        results = pool.imap(str, [threading.Lock(), 2])
        self.assertRaisesRegex(Exception, "cannot pickle", results.next, TIMEOUT)
        self.assertEqual(list(results), ["2"])

    def test_an_iterable_that_raises(self):
        pool = self.pool()
        self.assertRaises(KeyError, pool.map_async, int, broken_items())
        self.assertEqual(outcomes(pool.imap(int, broken_items())), [1, "KeyError"])
        self.assertCountEqual(outcomes(pool.imap_unordered(int, broken_items())), [1, "KeyError"])

    def test_an_iterable_that_waits_for_results_outlasts_close(self):
        pool, items = self.pool(), queue.Queue()
        self.addCleanup(items.put, None)
        results = pool.imap(abs, iter(items.get, None))
        pool.close()
        items.put(-1)
        items.put(results.next(TIMEOUT) - 3)
        items.put(None)
        pool.join()
        self.assertEqual(results.next(0), 2)

    def test_an_endless_iterable(self):
        with mock.patch.object(_pool, "READ_AHEAD", 4), self.pool() as pool:
            self.assertEqual(list(itertools.islice(pool.imap(abs, itertools.count()), 6)), list(range(6)))

    def test_a_generator_that_reuses_its_buffer(self):
        def blocks():
            block = bytearray(100_000)
            for block[0] in range(3):
                yield block

        self.assertEqual(list(self.pool().imap(sum, blocks())), [0, 1, 2])

    def test_timeouts_and_terminate(self):
        self.pause()
        seen = []
        with self.pool() as pool:
            result = pool.apply_async(time.sleep, [1000], callback=seen.append, error_callback=seen.append)
            waits = [result.get, pool.imap(time.sleep, [1000]).next, pool.imap_unordered(time.sleep, [1000]).next]
            self.assertIsNone(result.wait(0.01))
            for wait in waits:
                self.assertRaises(multiprocessing.TimeoutError, wait, 0.01)
        pool.join()
        for wait in waits:
            self.assertRaises(multiprocessing.TimeoutError, wait, 0)
        self.assertRaises(ValueError, result.successful)
        self.assertEqual((result.ready(), seen), (False, []))

    def test_a_closed_pool_refuses_calls(self):
        for end in ("close", "terminate"):
            pool = self.pool()
            self.assertRaises(ValueError, pool.join)
            getattr(pool, end)()
            for method in ("apply", "apply_async", "map", "map_async", "starmap", "starmap_async", "imap", "imap_unordered"):
                self.assertRaisesRegex(ValueError, "Pool not running", getattr(pool, method), abs, [])
            self.assertRaises(ValueError, pool.__enter__)

    def test_files_in_arguments(self):
        for name in "abc":
            self.write(f"data/{name}.txt", name)
        pool = self.pool()
        self.assertEqual(pool.starmap(self.tasks.read, [("data/a.txt", 2), (Path("data/b.txt"), 3)]), ["aa", "bbb"])
        self.assertEqual(list(pool.imap(self.tasks.read, Path("data").glob("c.*"))), ["c"])

    def test_a_process_for_each_call(self):
        self.assertEqual(self.pool(1).map(self.tasks.count, range(3), 1), [1, 2, 3])
        self.assertEqual(self.pool(1, maxtasksperchild=1).map(self.tasks.count, range(3), 1), [1, 1, 1])

    def test_an_initializer_sets_globals_of_the_script(self):
        self.assertEqual(self.run_script(INITIALIZING_SCRIPT).stdout, "[11] [23] [31] 41 None\n")

    def test_arguments_do_not_reset_a_class_that_the_initializer_changed(self):
        self.assertEqual(self.run_script(CLASS_SCRIPT).stdout, "[801, 801]\n")

    def test_a_report_on_standard_output(self):
        rows = "".join("".join(f"{n} {row} {'x' * 100}\n" for row in range(5000)) + f"logged {n}\n" for n in range(4))
        printed = self.run_script(PRINTING_SCRIPT).stdout
        self.assertTrue(printed == f"header\n{rows}footer\n", f"{len(printed)} characters: {printed[:300]}")

    def test_a_script_ends_without_waiting(self):
        ran = self.run_script(UNJOINED_SCRIPT)
        self.assertEqual((ran.stdout, "unfinished calls are cancelled" in ran.stderr), ("", self.new_pool is idlegrid.Pool))


class AtHome(Cases, ProjectTest):
    IMPORT = "from multiprocessing import Pool\ndef pause(): pass\n"

    def new_pool(self, processes, **options):  # Forking is unsafe once other tests have started threads.
        return multiprocessing.pool.Pool(processes, **{"context": multiprocessing.get_context("spawn"), **options})

    def pause(self):
        pass


class OnGrid(Cases, GridTest):
    IMPORT = f"""
import pathlib, sys
sys.path.append({os.path.dirname(os.path.abspath(__file__))!r})
import fake_grid, idlegrid
from idlegrid import Pool
grid = fake_grid.FakeGrid(pathlib.Path.cwd().parent)
idlegrid._executor.Server = lambda local, context: fake_grid.FakeServer(grid)
def pause(): grid.paused = True
"""
    new_pool = idlegrid.Pool

    def pause(self):
        self.grid.paused = True

    def test_signatures(self):
        def parameters(method):
            return [(p.name, p.default) for p in inspect.signature(method).parameters.values() if p.name != "options"]

        for name, method in vars(multiprocessing.pool.Pool).items():
            if inspect.isfunction(method) and (name == "__init__" or not name.startswith("_")):
                self.assertEqual(parameters(getattr(idlegrid.Pool, name)), parameters(method), name)

    def test_options(self):
        self.pool(1, memory="2GiB", group="lab", maxtasksperchild=5).map(abs, range(9))
        [job] = self.grid.jobs
        self.assertEqual((job.keys["memory"], job.keys["group"], job.calls), ("2GiB", "lab", [9]))
        self.assertIn("note: maxtasksperchild=5 has no effect", self.stderr.getvalue())
        self.assertRaisesRegex(TypeError, "gruop", self.pool, gruop="lab")

    def test_shared_objects_are_refused(self):
        local = multiprocessing.get_context("spawn")
        manager, memory, pool = self.enterContext(local.Manager()), SharedMemory(create=True, size=8), self.pool()
        self.addCleanup(memory.unlink)
        for shared in (
            local.Queue(), local.Lock(), local.Event(), local.Value("i"), local.RawValue("i"), local.Array("d", 2), local.RawArray("d", 2),
            local.Pipe()[0], manager.dict(), manager.Queue(), memory, np.ndarray(1, buffer=memory.buf),
            np.frombuffer(local.RawArray("d", 20_000)).reshape(2, -1), np.ctypeslib.as_array(local.RawArray("d", 2)),
        ):
            for place, use in {
                "argument": lambda: pool.apply_async(id, [{"key": shared}]),
                "variable": lambda: pool.apply_async(lambda: id(shared)),
                "initargs": lambda: self.pool(initializer=id, initargs=[shared]).apply_async(int),
                "iterator": lambda: pool.imap(id, iter([shared])).next(TIMEOUT),
                "variable of imap": lambda: pool.imap(lambda _: id(shared), iter([1])).next(TIMEOUT),
            }.items():
                with self.subTest(kind=type(shared), place=place):
                    self.assertRaisesRegex(idlegrid.GridError, "PCs cannot share", use)
        self.assertEqual(self.grid.jobs, [])
        self.assertIn("warning: a call of id was not sent", self.stderr.getvalue())
        self.assertEqual(pool.map(len, [shared.copy()[1:], np.frombuffer(bytearray(16))]), [1, 2])

    def test_files_that_the_user_refuses_are_not_sent(self):
        pool = self.pool()
        with mock.patch.object(idlegrid._sent.Sent, "_check", side_effect=idlegrid.GridError("refused")):
            self.assertRaisesRegex(idlegrid.GridError, "refused", pool.map_async, self.tasks.count, [1])
            self.assertRaisesRegex(idlegrid.GridError, "refused", pool.imap(self.tasks.count, iter([1])).next, TIMEOUT)
        pool.close()
        pool.join()
        self.assertEqual(self.grid.jobs, [])

    def test_only_unread_errors_give_a_warning(self):
        with self.pool() as pool:
            pool.apply_async(float, "x", error_callback=id).wait()
            pool.apply_async(int, "x").wait()
        self.assertIn("warning: 1 call failed in int: ValueError", self.stderr.getvalue())

    def test_imap_has_the_settings_of_its_caller(self):
        with decimal.localcontext(prec=3):
            results = self.pool().imap(lambda n: str(1 / decimal.Decimal(n)), iter([3]))
        self.assertEqual(list(results), ["0.333"])

    def test_imap_reads_ahead_only_so_far(self):
        self.pause()
        items = itertools.count()
        with mock.patch.object(_pool, "READ_AHEAD", 4), self.pool() as pool:
            pool.imap(abs, items)
            self.grid.wait_for(lambda: self.grid.jobs)
        self.assertLessEqual(next(items), 4)

    def test_errors_where_multiprocessing_hangs(self):
        self.assertRaises(ValueError, self.pool(initializer=int, initargs="x").apply, int)
        with self.assertLogs("concurrent.futures") as logged, self.pool() as pool:
            self.assertRaises(idlegrid.CallFailedError, pool.apply, os._exit, [3])
            self.assertEqual(pool.apply_async(int, callback=lambda n: 1 / n).get(TIMEOUT), 0)
            self.pause()
            waits = [pool.apply_async(int).get, pool.imap(abs, [1]).next, pool.imap_unordered(abs, itertools.count()).next]
        self.assertIn("ZeroDivisionError", logged.output[0])
        for wait in waits:
            self.assertRaisesRegex(idlegrid.GridError, "terminated", wait)

    def test_ctrl_c_cancels_the_calls(self):
        def interrupt():
            self.grid.wait_for(lambda: "running" in self.grid.states())
            _thread.interrupt_main()  # Like Ctrl-C on Windows, this does not wake a thread that waits for a lock.

        def iterate(pool):
            with pool:
                next(pool.imap(abs, [1]))

        def join(pool):
            pool.apply_async(int)
            pool.close()
            pool.join()

        self.pause()
        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        for wait in (lambda pool: pool.map(abs, [1]), iterate, join):
            threading.Thread(target=interrupt, daemon=True).start()
            self.assertRaises(KeyboardInterrupt, wait, self.pool())
            self.grid.wait_for(lambda: set(self.grid.states()) == {"cancelled"})
