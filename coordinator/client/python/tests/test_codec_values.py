"""Results that have a safe form come back exactly. Other results need trust."""

import abc
import array
import collections
import dataclasses
import datetime
import decimal
import enum
import fractions
import pathlib
import shutil
import subprocess
import sys
import tempfile
import threading
import types
import typing
import unittest
import uuid
import zoneinfo

import cloudpickle

from idlegrid import _encode
from idlegrid._decode import UntrustedResultError, decode
from idlegrid._encode import encode_result

BERLIN = zoneinfo.ZoneInfo("Europe/Berlin")
T = typing.TypeVar("T")


@dataclasses.dataclass
class Box(typing.Generic[T], abc.ABC):
    content: T


@dataclasses.dataclass(frozen=True, slots=True)
class Frozen:
    x: int
    y: object = None


class Point(typing.NamedTuple):
    x: int
    y: int


class Pair(collections.namedtuple("Pair", "left right")):
    pass


class Color(enum.Enum):
    RED = frozenset({len})


class Access(enum.IntFlag):
    READ = 1
    WRITE = 2


class Slotted:
    __slots__ = ("__private", "empty")

    def __init__(self, private):
        self.__private = private


class Plain(Slotted):
    def __init__(self, private, public):
        super().__init__(private)
        self.public = public

    def __repr__(self):
        return f"Plain({self._Slotted__private}, {vars(self)}, {hasattr(self, 'empty')})"


class OwnList(list):
    pass


class OwnMapping(collections.UserDict):
    pass


class Finalized:
    def __del__(self):
        pass


def find_own_class(module, qualname):
    found = globals().get(qualname)
    return found if isinstance(found, type) and module == found.__module__ == __name__ else None


def encode(value, trusted=False):
    return encode_result(value, {__name__.partition(".")[0]}, trusted)


def round_trip(value):
    return decode(encode(value), find_own_class, False).value


VALUES = [
    None, True, 0, -(2**200), 1.5, float("nan"), -0.0, 1 - 2j, "", "é\udc80\n", b"\x00", bytearray(b"ab"), ...,
    [], (), {}, set(), frozenset({1}), [1, (2, {"a": {3}})], {(1, 2): [None], 3: b""}, (0,), ("list", 1),
    [0.5] * 20, list(range(-10, 10)), [2**63] * 20, [True] * 20, [1, 1.0] * 10, range(1, 10**30, 3), slice(None, "a", 2),
    collections.OrderedDict(b=1, a=2), collections.Counter("hello"), collections.deque([1, 2], 5), collections.deque(),
    collections.defaultdict(list, a=[1]), collections.defaultdict(int), collections.defaultdict(None, a=1),
    types.SimpleNamespace(a=1), array.array("l", range(20)), array.array("f", [0.1]),
    datetime.date(2024, 2, 29), datetime.time(1, 2, 3, 4, datetime.UTC), datetime.timedelta(-1, 2, 3),
    datetime.datetime(2024, 1, 2), datetime.datetime(2024, 10, 27, 2, 30, tzinfo=BERLIN, fold=1),
    datetime.timezone(datetime.timedelta(hours=-3)), datetime.timezone(datetime.timedelta(hours=1), "CET"),
    decimal.Decimal("1.10"), decimal.Decimal("-Inf"), fractions.Fraction(-1, 3), uuid.UUID(int=7),
    pathlib.Path("a/b.csv"), pathlib.PurePosixPath("/a"), pathlib.PureWindowsPath("C:/a"),
    Box([Box(1)]), Box[int](1), {Frozen(1, (2,)): Frozen(3)}, Point(1, 2), Pair(1, [2]), Plain(1, 2),
    Color.RED, Access.READ | Access.WRITE, Access(0),
]


class RoundTripTest(unittest.TestCase):
    def test_values(self):
        for value in VALUES:
            for trusted in (False, True):
                with self.subTest(value=value, trusted=trusted):
                    data = encode(value, trusted)
                    outcome = decode(data, find_own_class, trusted)
                    self.assertEqual(data[:1], b"R")
                    self.assertEqual(outcome[1:], (None, ""))
                    self.assertIs(type(outcome.value), type(value))
                    self.assertEqual(repr(outcome.value), repr(value))

    def test_path_of_another_system(self):
        tag, text = _encode._SPLITTERS[pathlib.WindowsPath](pathlib.PureWindowsPath(r"out\a.csv"))
        self.assertEqual((tag, pathlib.PurePosixPath(text).parts), ("Path", ("out", "a.csv")))

    def test_shared_objects_stay_shared(self):
        value = Box([])
        for _ in range(100):
            value = [value, value]
        self.assertLess(len(encode(value)), 2000)
        value = round_trip(value)
        for _ in range(100):
            self.assertTrue(value[0] is value[1])
            value = value[0]
        self.assertEqual(value, Box([]))

    def test_temporary_values_are_not_confused(self):
        value = [collections.deque([number]) for number in range(1000)]
        self.assertEqual(round_trip(value), value)

    def test_long_lists_of_numbers_are_packed(self):
        value = [number / 7 for number in range(100_000)]
        self.assertLess(len(encode(value)), 8 * len(value) + 100)
        self.assertEqual(round_trip(value), value)

    def test_other_values_need_trust(self):
        cycle = []
        cycle.append(cycle)
        for value, name in [
            ([1, collections.ChainMap()], "collections.ChainMap"),
            (len, "builtin_function_or_method"),
            (Box(len), "Box"),
            (Box(Box), "Box"),
            (OwnList([1]), "OwnList"),
            (OwnMapping(), "OwnMapping"),
            (Finalized(), "Finalized"),
            (collections.defaultdict(lambda: 1), "defaultdict"),
            (types.SimpleNamespace(__array_interface__={}), "SimpleNamespace"),
            (ValueError("returned"), "ValueError"),
            (cycle, "list that contains itself"),
        ]:
            with self.subTest(name):
                data = encode(value)
                with self.assertRaisesRegex(UntrustedResultError, f"{name}.*Convert it.*trust_results=True"):
                    decode(data, find_own_class, False)
                self.assertIs(type(decode(data, find_own_class, True).value), type(value))

    def test_class_that_was_not_sent(self):
        for value in (Box(1), Color.RED):
            with self.subTest(value), self.assertRaisesRegex(UntrustedResultError, type(value).__name__):
                decode(encode(value), lambda module, qualname: None, False)

    def test_long_chain_needs_trust(self):
        links = [[]]
        for _ in range(1500):
            links.append([links[-1]])
        with self.assertRaisesRegex(ValueError, "nested too deeply.*trust_results=True"):
            round_trip(links)
        self.assertEqual(len(decode(encode(links), find_own_class, True).value), len(links))

    def test_result_that_cannot_be_pickled(self):
        for trusted in (False, True):
            with self.assertRaisesRegex(TypeError, "lock"):
                encode([threading.Lock()], trusted)

    def test_classes_that_were_sent_by_value(self):
        @dataclasses.dataclass(frozen=True, slots=True)
        class Fit:
            parts: tuple

        size, row = enum.Enum("Size", "SMALL"), collections.namedtuple("Row", "size")
        classes = {cls.__name__: cls for cls in (Fit, size, row)}  # cloudpickle shortens their qualified names.
        script = """
import pickle, sys
from idlegrid._encode import encode_result
value = pickle.load(sys.stdin.buffer)()
sys.stdout.buffer.write(encode_result(value, {type(value).__module__.partition(".")[0]}, False))
"""
        call = cloudpickle.dumps(lambda: Fit(row(size.SMALL)))
        data = subprocess.check_output([sys.executable, "-c", script], input=call)
        value = decode(data, lambda module, qualname: classes.get(qualname), False).value
        self.assertEqual((value, type(value.parts)), (Fit(row(size.SMALL)), row))

    def test_encoder_works_outside_the_package(self):
        script = """
import importlib, sys
encode = importlib.import_module(sys.argv[1]).encode_result
encode([1, {2: object()}], (), False)
assert not {"idlegrid", "numpy", "pandas", "scipy"} & set(sys.modules)
import numpy
data = encode(numpy.arange(3), (), False)
assert not {"idlegrid", "pandas", "scipy"} & set(sys.modules)
sys.stdout.buffer.write(data)
"""
        with tempfile.TemporaryDirectory() as job:
            folder = pathlib.Path(job, "runner")
            folder.mkdir()
            for source in pathlib.Path(_encode.__file__).parent.glob("_encode*.py"):
                shutil.copy(source, folder)
            data = subprocess.check_output([sys.executable, "-c", script, "runner._encode"], cwd=job)
            self.assertEqual(decode(data, find_own_class, False).value.tolist(), [0, 1, 2])
