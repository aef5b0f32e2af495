"""Hostile data cannot run code, import modules or exhaust the caller. The payloads only set a flag or create a file."""

import contextlib
import copyreg
import importlib
import io
import pathlib
import pickle
import random
import sys
import tempfile
import traceback
import types
import unittest
import warnings
from unittest import mock

import numpy
import test_codec_exceptions as exceptions
import test_codec_libraries as libraries
import test_codec_values as values

from idlegrid._decode import Outcome, RemoteError, UntrustedResultError, decode
from idlegrid._encode import encode_exception, encode_result

calls = []


def set_flag(*args):
    calls.append(args)


class Payload:
    def __reduce__(self):
        return set_flag, ()


class Hooks:
    def __new__(cls, *args):
        set_flag()
        return super().__new__(cls)

    __init__ = __setstate__ = __setattr__ = set_flag
    field = property(None, set_flag)


class HookedError(Hooks, Exception):
    pass


class Finalizer:
    __del__ = set_flag


class FinalizedError(Finalizer, Exception):
    pass


class Action:
    __call__ = set_flag


class Stream(io.BytesIO):
    pass


def find_own_class(module, qualname):
    if module == __name__:
        return {cls.__name__: cls for cls in (Hooks, Finalizer, Action, Stream)}.get(qualname)
    return values.find_own_class(module, qualname)


class Node(tuple):
    """A hand-made node. Its fields may be other nodes."""

    def __new__(cls, *fields):
        return super().__new__(cls, fields)


def table(root, header=b"RS"):
    nodes, references = [], {}

    def add(node):
        if id(node) not in references:
            nodes.append(tuple(add(field) if isinstance(field, Node) else field for field in node))
            references[id(node)] = (len(nodes) - 1,)
        return references[id(node)]

    add(root)
    return header + pickle.dumps(tuple(nodes), 4)


def exception(module, qualname, args=Node("tuple"), attributes=Node("dict")):
    return table(Node("tuple", Node("exception", module, qualname, "message", args, attributes), "traceback", None), b"ES")


def integers(*items):
    return Node("numpy.array", Node("numpy.dtype", "<i8"), "C", numpy.array(items, "<i8").tobytes(), len(items))


def load(data, trusted=False):
    return decode(data, find_own_class, trusted)


class GuardTest(unittest.TestCase):
    def setUp(self):
        calls.clear()

    def assert_only_control_runs(self, control):
        self.assertEqual(calls, [])
        control()
        self.assertNotEqual(calls, [], "the payload has no effect even without the guard")
        calls.clear()

    def test_pickle_in_place_of_the_safe_form(self):
        for protocol in range(pickle.HIGHEST_PROTOCOL + 1):
            pickled = pickle.dumps((("list", Payload()),), protocol)
            for header in (b"", b"RS", b"ES"):
                self.assertRaises(ValueError, load, header + pickled)
            self.assert_only_control_runs(lambda: pickle.loads(pickled))

    def test_marked_pickle(self):
        for trusted_encoder in (False, True):
            data = encode_result([Payload()], (), trusted_encoder)
            self.assertRaises(UntrustedResultError, load, data)
            self.assert_only_control_runs(lambda: load(data, trusted=True))

    def test_pickle_beside_an_exception(self):
        data = encode_exception(ValueError(Payload()), "", (), True)
        self.assertIs(type(load(data).error), ValueError)
        self.assert_only_control_runs(lambda: load(data, trusted=True))

    def test_extension_cache(self):
        copyreg.add_extension(__name__, "set_flag", 240)
        self.addCleanup(copyreg.remove_extension, __name__, "set_flag", 240)
        pickle.loads(pickle.dumps(set_flag))  # fills the cache
        pickled = pickle.dumps(Payload())
        self.assertRaises(ValueError, load, b"RS" + pickled)

        class RefusesClasses(pickle.Unpickler):
            find_class = None

        self.assert_only_control_runs(RefusesClasses(io.BytesIO(pickled)).load)

    def test_hooks_of_own_classes(self):
        value = load(table(Node("object", __name__, "Hooks", Node("dict", "field", 1)))).value
        error = load(exception(__name__, "HookedError", attributes=Node("dict", "field", 1))).error
        self.assertEqual((type(value), vars(value), type(error), vars(error)), (Hooks, {"field": 1}, HookedError, {"field": 1}))
        self.assert_only_control_runs(lambda: pickle.loads(pickle.dumps(value)))

    def test_finalizers(self):
        self.assertRaises(UntrustedResultError, load, table(Node("object", __name__, "Finalizer", Node("dict"))))
        self.assertIs(type(load(exception(__name__, "FinalizedError")).error), RemoteError)
        self.assert_only_control_runs(lambda: pickle.loads(f"c{__name__}\nFinalizedError\n)R.".encode()))

    def test_classes_that_are_not_the_users(self):
        for module, name in ((__name__, "Stream"), (__name__, "Payload"), ("builtins", "object")):
            self.assertRaises(UntrustedResultError, load, table(Node("object", module, name, Node("dict"))))

    def test_exception_names_that_are_not_exceptions(self):
        for name in ("set_flag", "Hooks", "calls", "sys", "pickle.PickleError", "Hooks.__new__", ""):
            self.assertIs(type(load(exception(__name__, name)).error), RemoteError)
        self.assert_only_control_runs(lambda: pickle.loads(f"c{__name__}\nset_flag\n)R.".encode()))

    def test_exceptions_that_could_not_be_printed(self):
        for data in [
            exception("builtins", "UnicodeDecodeError", Node("tuple", "ascii", 5, 0, 1, "")),
            exception("builtins", "UnicodeDecodeError", Node("tuple", "ascii", b"a", -(2**40), 1 - 2**40, "")),
            exception("builtins", "SyntaxError", attributes=Node("dict", "text", "a", "offset", 1, "end_offset", 10**7)),
        ]:
            self.assertIs(type(load(data).error), RemoteError)

    def test_module_is_not_imported(self):
        with tempfile.TemporaryDirectory() as folder, mock.patch.object(sys, "path", [folder, *sys.path]):
            self.addCleanup(sys.modules.pop, "codec_trap", None)
            marker = pathlib.Path(folder, "imported")
            pathlib.Path(folder, "codec_trap.py").write_text(f"open({str(marker)!r}, 'w').close()\nError = Exception")
            importlib.invalidate_caches()
            self.assertIs(type(load(exception("codec_trap", "Error")).error), RemoteError)
            for node in (Node("object", "codec_trap", "Error", Node("dict")), Node("codec_trap.Error")):
                self.assertRaises((UntrustedResultError, ValueError), load, table(node))
            self.assertFalse(marker.exists())
            pickle.loads(b"ccodec_trap\nError\n.")
            self.assertTrue(marker.exists())

    def test_a_library_does_not_format_forged_attributes(self):
        class Spy:
            flag = property(set_flag)

        library = types.ModuleType("codec_library")
        exec("class Error(KeyError):\n  template = '{{x}}'\n  def __str__(self): return self.template.format(spy) + self.detail.format(spy)",
             vars(library))
        library.spy, forged = Spy(), library.Error()
        forged.template = forged.detail = "{0.flag}"
        with mock.patch.dict(sys.modules, codec_library=library):
            data = encode_exception(forged, "", set(), False)
            self.assertTrue(calls)
            calls.clear()
            for own_class in (None, library.Error):
                error = decode(data, lambda module, name: own_class, False).error
                traceback.format_exception(error)
                self.assertEqual((calls, error.template, isinstance(error, library.Error)), ([], "{{x}}", True))

    def test_a_result_cannot_replace_the_format_string_of_its_class(self):
        label = type("Label", (), {"template": "{0}"})
        forged = label()
        forged.template = "{0.__class__}"
        self.assertRaises(UntrustedResultError, decode, encode_result(forged, {__name__}, False), lambda module, name: label, False)

    def test_an_exception_reaches_no_terminal_or_local_file(self):
        error = load(encode_exception(ValueError("\x1b[2J"), "", set(), False)).error
        self.assertEqual(str(error), "\ufffd[2J")
        error = load(encode_exception(SyntaxError("x", ("notes.txt", 1, 1, None)), "", set(), False)).error
        self.assertEqual(error.filename, "<notes.txt>")

    def test_printing_an_import_error_imports_nothing(self):
        with tempfile.TemporaryDirectory() as folder, mock.patch.object(sys, "path", [folder, *sys.path]):
            self.addCleanup(sys.modules.pop, "codec_trap", None)
            pathlib.Path(folder, "codec_trap.py").touch()
            importlib.invalidate_caches()
            error = ImportError("cannot import name", name="codec_trap")
            error.name_from = "anything"
            traceback.format_exception(load(encode_exception(error, "", set(), False)).error)
            self.assertNotIn("codec_trap", sys.modules)
            traceback.format_exception(error)
            self.assertEqual("codec_trap" in sys.modules, sys.version_info >= (3, 12))

    def test_module_getattr_is_not_called(self):
        module = types.ModuleType("codec_lazy")
        module.__getattr__ = set_flag
        with mock.patch.dict(sys.modules, codec_lazy=module):
            self.assertIs(type(load(exception("codec_lazy", "Error")).error), RemoteError)
            self.assert_only_control_runs(lambda: pickle.loads(b"ccodec_lazy\nError\n."))

    def test_invalid_values(self):
        doubled = Node("tuple", 0)
        for _ in range(60):
            doubled = Node("tuple", doubled, doubled)
        objects = Node("numpy.dtype", "|O")
        with_objects = Node("numpy.struct_dtype", Node("list", "a"), Node("list", objects), Node("list", 0), 8, False)
        endless = Node("pandas.RangeIndex", None, 0, 10**15, 1)
        labels, shape = Node("pandas.RangeIndex", None, 0, 2, 1), Node("tuple", 2, 2)
        action = Node("object", __name__, "Action", Node("dict"))
        for problem, node in [
            ("nested too deeply", Node("set", doubled)),
            ("nested too deeply", Node("dict", doubled, 1)),
            ("nested too deeply", Node("pandas.RangeIndex", doubled, 0, 1, 1)),
            ("nested too deeply", Node("pandas.CategoricalDtype", endless, False)),
            ("differ in length", Node("pandas.Series", None, endless, Node("dict"), True, integers(1))),
            ("invalid fields", Node("bytearray", 10**15)),
            ("invalid fields", Node("deque", Node("range", 0, 10**15, 1), None)),
            ("invalid attributes", Node("SimpleNamespace", Node("dict", "__array_interface__", Node("dict")))),
            ("invalid attributes", Node("object", __name__, "Hooks", Node("dict", "__class__", 1))),
            ("invalid attributes", Node("object", __name__, "Hooks", Node("dict", "run", action))),
            ("wrong number", Node("object", values.__name__, "Point", Node("dict"), 1)),
            ("KeyError", Node("defaultdict", "print", Node("dict"))),
            ("unknown time zone", Node("ZoneInfo", "no_such/module")),
            ("cannot be read from bytes", Node("numpy.array", objects, "C", bytes(8), 1)),
            ("cannot be read from bytes", Node("numpy.scalar", with_objects, bytes(8))),
            ("reshape", Node("numpy.array", Node("numpy.dtype", "|u1"), "C", b"a", 10**15)),
            ("must be < 2", Node("numpy.sparse", "csr_array", shape, integers(1), integers(9), integers(0, 1, 1))),
            ("decreases", Node("numpy.sparse", "csr_array", shape, integers(), integers(), integers(0, 9, 0))),
            ("exceeds", Node("numpy.sparse", "coo_array", shape, integers(1), integers(9), integers(0))),
            ("codes", Node("pandas.Categorical", integers(9), Node("pandas.CategoricalDtype", labels, False))),
            ("code max", Node("pandas.MultiIndex", Node("list", None), Node("list", labels), Node("list", integers(9)))),
        ]:
            with self.subTest(problem, tag=node[0]):
                self.assertRaisesRegex(ValueError, problem, load, table(node))
        self.assertRaisesRegex(ValueError, "nested too deeply", load, exception("builtins", "KeyError", doubled))

    def test_malformed_data(self):
        valid = values.encode([1])
        deep_key = b"RS" + pickle.MARK + pickle.EMPTY_TUPLE + pickle.TUPLE1 * 2000 + pickle.FROZENSET + pickle.STOP
        memo_index = b"RS" + pickle.NONE + pickle.LONG_BINPUT + (2**20).to_bytes(4, "little") + pickle.STOP
        for data in (b"", b"R", b"RP", b"XS" + valid[2:], b"ES" + valid[2:], valid[:-1], valid + b".", deep_key, memo_index):
            with self.subTest(data[:20]):
                self.assertRaises(ValueError, load, data)

    def test_type_name_cannot_control_the_terminal(self):
        with self.assertRaises(UntrustedResultError) as caught:
            load(b"RP\x1b[2J\n")
        self.assertIn(r"\x1b[2J", str(caught.exception))


def mutate_bytes(data, rng):
    start = rng.randrange(len(data))
    source = rng.randrange(len(data))
    insertion = rng.choice([b"", rng.randbytes(1), bytes([data[start] ^ 1]), data[source : source + rng.randrange(12)]])
    return data[:start] + insertion + data[start + rng.choice([0, 1, 1, 1, 4]) :]


def mutate_table(nodes, donors, rng):
    """Replaces, adds or removes a field or tag, which reaches the constructors more often than a changed byte does."""
    nodes = list(nodes)
    index = rng.randrange(len(nodes))
    node, donor = nodes[index], rng.choice(donors)
    position = rng.randrange(len(node))
    field = rng.choice([(rng.randrange(index + 1),), donor[position % len(donor)], -1, 0, 2**62, None, "this"])
    nodes[index] = node[:position] + (field,) * rng.choice([0, 1, 1, 1, 2]) + node[position + 1 :] or node
    return tuple(nodes)


class FuzzTest(unittest.TestCase):
    ROUNDS = 20_000

    def test_mutations(self):
        results = values.VALUES + libraries.ARRAYS + libraries.SCALARS + libraries.INDEXES + libraries.FRAMES + libraries.matrices()
        corpus = [values.encode([value]) for value in results] + [exceptions.encode(error) for error, _ in exceptions.ERRORS]
        tables = [pickle.loads(data[2:]) for data in corpus]
        donors = [node for nodes in tables for node in nodes]
        for data in corpus:
            load(data)
        imported = set(sys.modules)
        loaded = 0
        for seed in range(self.ROUNDS):
            rng = random.Random(seed)
            data, nodes = rng.choice(list(zip(corpus, tables)))
            data = mutate_bytes(data, rng) if seed % 2 else data[:2] + pickle.dumps(mutate_table(nodes, donors, rng), 4)
            with self.subTest(seed=seed), warnings.catch_warnings(action="ignore"):
                with contextlib.suppress(ValueError, UntrustedResultError):
                    self.assertIsInstance(load(data), Outcome)
                    loaded += 1
        self.assertGreater(loaded, self.ROUNDS // 20)
        # The libraries import parts of themselves on demand.
        packages = {name.partition(".")[0] for name in set(sys.modules) - imported}
        self.assertLessEqual(packages, {"numpy", "pandas", "scipy", "pytz", "tzdata"})
