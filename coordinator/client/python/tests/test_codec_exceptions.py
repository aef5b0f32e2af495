"""Exceptions keep their class and details where that is safe, and degrade where it is not."""

import copyreg
import getopt
import json
import pickle
import subprocess
import threading
import traceback
import unittest
from unittest import mock

import numpy
from test_codec_values import Box

from idlegrid._decode import RemoteError, decode
from idlegrid._encode import encode_exception


class FitError(ValueError):
    def __init__(self, model, step):
        super().__init__(f"{model} failed at step {step}")
        self.step = step


class PrefixError(Exception):
    def __init__(self, text):
        super().__init__(f"bad input: {text}")


class LockError(Exception):
    def __init__(self):
        self.lock = threading.Lock()

    def __str__(self):
        return f"locked: {self.lock.locked()}"


class MixedError(KeyError, OSError):
    pass


class Unprintable(Exception):
    def __repr__(self):
        raise SystemExit

    __str__ = __repr__


def encode(error, trusted=False):
    return encode_exception(error, "the traceback", {Box.__module__}, trusted)


def round_trip(error, trusted=False):
    return decode(encode(error, trusted), lambda module, qualname: None, trusted).error


def raised_by(function, *args):
    try:
        function(*args)
    except Exception as error:
        return error
    raise AssertionError(f"{function} raised nothing")


# Each exception, with the attributes that it must keep.
ERRORS = [
    (ValueError("bad", [1]), "args"),
    (KeyError("k"), "args"),
    (MemoryError(), "args"),
    (StopIteration(3), "value"),
    (raised_by(open, "no such file"), "errno strerror filename filename2"),
    (OSError(18, "cross-device link", "a", 17, "b"), "errno filename filename2"),  # Only Windows uses its own code, 17.
    (raised_by(__import__, "no_such_module"), "name msg"),
    (raised_by(getattr, 1, "missing"), "name"),
    (NameError("unknown", name="x"), "name"),
    (raised_by(compile, "1 +", "<string>", "exec"), "filename lineno offset text"),
    (raised_by(b"a\xff".decode), "encoding object start end reason"),
    (raised_by("é".encode, "ascii"), "encoding object start end reason"),
    (raised_by(json.loads, "[1,"), "msg doc pos"),
    (raised_by(numpy.zeros(1).sum, 3), "axis ndim"),
    (subprocess.CalledProcessError(2, ["ls"], b"out"), "returncode cmd output"),
    (FitError("tree", 3), "args step"),
    (PrefixError("x"), "args"),
    (MixedError("x"), "args"),
    (ExceptionGroup("two", [KeyError(1), ExceptionGroup("one", [OSError(2, "gone")])]), "message"),
]


class ExceptionTest(unittest.TestCase):
    def test_class_message_and_attributes(self):
        for error, attributes in ERRORS:
            for trusted in (False, True):
                with self.subTest(error=error, trusted=trusted):
                    data = encode(error, trusted)
                    value, copy, text = decode(data, lambda module, qualname: None, trusted)
                    self.assertEqual((data[:1], value, text), (b"E", None, "the traceback"))
                    self.assertIsInstance(copy, type(error))
                    self.assertEqual(type(copy).__qualname__, type(error).__qualname__)
                    self.assertEqual(str(copy), str(error))
                    for name in attributes.split():
                        self.assertEqual(getattr(copy, name), getattr(error, name))

    def test_fields_that_a_registered_reducer_loses(self):
        def without_init(error):
            return copyreg.__newobj__, (type(error), *error.args)

        with mock.patch.dict(copyreg.dispatch_table, dict.fromkeys((SyntaxError, UnicodeDecodeError), without_init)):
            self.test_class_message_and_attributes()

    def test_own_class_that_is_in_no_module(self):
        class Local(Exception):
            pass

        self.assertIs(type(decode(encode(Local()), lambda module, qualname: Local, False).error), Local)
        self.assertIs(type(round_trip(Local())), RemoteError)

    def test_stand_ins(self):
        for error, text in [
            (SystemExit(3), "SystemExit: 3"),
            (KeyboardInterrupt(), "KeyboardInterrupt"),
        ]:
            for trusted in (False, True):
                with self.subTest(text, trusted=trusted):
                    copy = round_trip(error, trusted)
                    self.assertEqual((type(copy), str(copy)), (RemoteError, text))
                    self.assertEqual(str(pickle.loads(pickle.dumps(copy))), text)

    def test_message_that_needs_a_dropped_attribute(self):
        self.assertEqual(str(round_trip(LockError())), "locked: False")

    def test_an_exception_with_its_own_formatting_keeps_its_data_and_can_be_pickled(self):
        copy = pickle.loads(pickle.dumps(round_trip(getopt.GetoptError("unknown", "x"))))
        self.assertEqual((isinstance(copy, getopt.GetoptError), str(copy), copy.opt), (True, "unknown", "x"))

    def test_notes(self):
        for error in (ValueError(), SystemExit()):
            error.add_note("in file 3")
            self.assertEqual(traceback.format_exception_only(round_trip(error))[-1], "in file 3\n")

    def test_unsupported_parts_degrade(self):
        error = ValueError(1, len, Box(1), [threading.Lock(), Unprintable])
        error.kept, error.function, error.itself = 2, len, error
        for trusted in (False, True):
            copy = round_trip(error, trusted)
            self.assertEqual(copy.args, (1, repr(len), f"<{Box.__module__}.Box object>", repr(error.args[3])))
            self.assertEqual(vars(copy), {"kept": 2})

    def test_only_trust_keeps_other_types(self):
        self.assertIs(round_trip(ValueError(len), trusted=True).args[0], len)
        self.assertEqual(decode(encode(ValueError(len), True), lambda module, qualname: None, False).error.args, (repr(len),))

    def test_encoding_never_raises(self):
        class BrokenArguments(Exception):
            args = property(lambda self: 1 / 0)

        self.assertRegex(str(round_trip(BrokenArguments("text"))), "BrokenArguments: text")
        data = encode(Unprintable(), trusted=True)
        self.assertIn(b"<unprintable", data)
