import importlib
import importlib.metadata
import sys
from unittest import mock

import numpy
import scipy.special

import idlegrid
from fake_grid import ProjectTest
from idlegrid._environment import imported_modules
from idlegrid._packages import pin_versions
from idlegrid._attach import Attacher
from idlegrid._files import FileAccess, ValueStore
from idlegrid._imports import find_dependencies
from idlegrid._pickling import CallPickler
from idlegrid._secrets import SecretNames


class Dependencies(ProjectTest):
    def needed_by(self, function):
        importlib.invalidate_caches()
        pickler = CallPickler(store := ValueStore(self.root), Attacher(store, FileAccess([]), mock.Mock()), SecretNames("passw", "token", "_file$"))
        pickler.function(function, None)
        found = find_dependencies(pickler.references.modules)
        return sorted(name for _, name in found.files.values()), sorted(found.distributions - {"cloudpickle"})

    def test_distributions(self):
        for source, expected in [
            ("import pandas\ndef f(): import json, os.path", []),
            ("import numpy as np\ndef f(): return np.ones(1)", ["numpy"]),
            ("def f():\n    def g():\n        from sklearn.svm import SVC", ["scikit-learn"]),
            ("def f():\n    try: import not_installed\n    except ImportError: pass", []),
            ("import pandas\nTABLE = pandas.Timestamp(0)\ndef f(): return TABLE", ["pandas"]),
        ]:
            with self.subTest(source):
                self.assertEqual(self.needed_by(self.cell(source)["f"]), ([], expected))
        self.assertIn("scipy", self.needed_by(scipy.special.expit)[1])

    def test_local_modules(self):
        self.write("app/__init__.py", "")
        self.write("app/steps/clean.py", "from .. import util\nfrom typing import TYPE_CHECKING\nif TYPE_CHECKING:\n    import pandas\n")
        self.write("app/util.py", "import numpy, colorsys\nif __name__ == '__main__':\n    import matplotlib\n")
        self.write("app/unused.py", "import sklearn\n")
        self.write("colorsys.py", "")  # It hides a standard module.
        self.enterContext(mock.patch.dict(sys.modules))
        sys.modules.pop("colorsys", None)
        self.assertEqual(self.needed_by(self.cell("def f(): from app.steps import clean")["f"]),
                         (["app/__init__.py", "app/steps/clean.py", "app/util.py", "colorsys.py"], ["numpy"]))

    def test_modules_that_cannot_be_sent_are_named(self):
        self.write("fast" + importlib.machinery.EXTENSION_SUFFIXES[0], "")
        self.write("broken.py", "\ndef (")
        self.assertRaisesRegex(idlegrid.GridError, "local module fast .* not Python", self.needed_by, self.cell("def f(): import fast")["f"])
        self.assertRaisesRegex(idlegrid.GridError, "broken.py .* line 2", self.needed_by, self.cell("def f(): import broken")["f"])


class Versions(ProjectTest):
    def install(self, name, *requires):
        lines = ["Metadata-Version: 2.1", f"Name: {name}", "Version: 1.5", *(f"Requires-Dist: {r}" for r in requires)]
        self.write(f"site-packages/{name}-1.5.dist-info/METADATA", "\n".join(lines) + "\n")
        self.write(f"site-packages/{name}-1.5.dist-info/top_level.txt", name)
        self.write(f"site-packages/{name}.py", "")

    def test_pins(self):
        self.install("tool", "numpy>=1", "helper", "excel; extra == 'x'", "absent; os_name == 'nt'")
        self.install("helper")
        self.install("excel")
        sys.path.append(str(self.project / "site-packages"))
        base = {"tool==1.5", f"numpy=={numpy.__version__}"}
        self.assertEqual(pin_versions(["tool"], imported_modules(), set(), set()), base)
        self.assertEqual(pin_versions(["tool"], imported_modules(), set(), {"numpy"}), {"tool==1.5"})
        self.assertEqual(pin_versions(["tool"], imported_modules(), {"tool"}, set()), base | {"helper==1.5"})
        with mock.patch.dict(vars(sys.modules["__main__"]), xl=importlib.import_module("excel")):
            self.assertEqual(pin_versions(["tool"], imported_modules(), set(), set()), base | {"excel==1.5"})
        self.assertIn(f"dask-core=={importlib.metadata.version('dask')}", pin_versions(["dask"], set(), set(), set()))
