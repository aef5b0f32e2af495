"""Runs one workload on a real grid and compares it with a local run. The Go tests start it, and kill an agent meanwhile."""

import ctypes
import importlib.metadata
import json
import os
import sys
import time
from pathlib import Path

import numpy as np

import idlegrid


def with_packages(*names):
    """The workloads of one test get the same packages, so that the agents install them once."""
    pins = [f"{name}={importlib.metadata.version(name.removesuffix('-core'))}" for name in names]
    return {"packages": pins, "exclude": ["pandas", "scipy", "joblib"]}


NUMPY = with_packages("numpy")
LIBRARIES = with_packages("dask-core", "scikit-learn", "numpy")
MODEL = """
import importlib.metadata, importlib.resources, pathlib
from random import random
import numpy as np

np.random.seed(0)
DRAWS = 1

def simulate(n):
    pathlib.Path(f"trial-{n}.txt").write_text(str(n))
    label = (importlib.resources.files("risk") / "name.txt").read_text() + " " + importlib.metadata.version("risk")
    return label, [draw() for draw in (random, np.random.random) for _ in range(DRAWS)]
"""


def slowly(value):
    """Give the test time to kill an agent in the middle of a unit."""
    time.sleep(0.5 if "GRID_SEED" in os.environ else 0)
    return value


def run_map():
    def spectrum(path):
        return slowly(np.sort(np.loadtxt(path)).tolist())

    files = [f"sample-{n}.txt" for n in range(12)]
    for n, name in enumerate(files):
        np.savetxt(name, np.random.default_rng(n).random(50))
    with idlegrid.Executor(**NUMPY) as grid:
        assert list(grid.map(spectrum, files)) == list(map(spectrum, files))


def run_search():
    import joblib
    from sklearn.datasets import make_classification
    from sklearn.linear_model import LogisticRegression
    from sklearn.model_selection import GridSearchCV

    def scores():
        search = GridSearchCV(LogisticRegression(), {"C": [0.001, 0.01, 1]}, cv=4, scoring=lambda model, X, y: slowly(model.score(X, y)))
        return search.fit(*make_classification(1000, random_state=0)).cv_results_["mean_test_score"].tolist()

    with joblib.parallel_config(backend="idlegrid", **LIBRARIES):
        remote = scores()
    assert remote == scores() and len(set(remote)) > 1, remote


def run_graph():
    import dask.array

    squares = dask.array.arange(1200, chunks=100).map_blocks(slowly, dtype=int) ** 2
    graph = (squares - squares.max()).sum()
    with idlegrid.Executor(**LIBRARIES) as grid:
        assert graph.compute(scheduler=grid) == graph.compute(scheduler="sync")


def run_monte_carlo():
    """Run a project in the src layout, whose package has a setting, data and a version."""
    for name, text in {
        "src/risk/__init__.py": MODEL, "src/risk/name.txt": "risk", "src/risk.egg-info/top_level.txt": "risk\n",
        "src/risk.egg-info/PKG-INFO": "Metadata-Version: 2.1\nName: risk\nVersion: 1.5\n",
    }.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(text)
    sys.path.insert(0, os.path.abspath("src"))
    import risk
    risk.DRAWS = 3
    with idlegrid.Executor(**NUMPY) as grid:
        results = [result for _ in range(2) for result in grid.map(risk.simulate, range(100))]
    assert {label for label, _ in results} == {"risk 1.5"}, results[0]
    assert len({draw for _, draws in results for draw in draws}) == 2 * 100 * 3 * 2
    assert {Path(f"trial-{n}.txt").read_text() for n in range(100)} == set(map(str, range(100)))


def run_limits():
    with idlegrid.Executor(memory="256MiB", timeout=4, retries=0, local=True) as grid:
        futures = [grid.submit(lambda call: call(), call) for call in (lambda: 1, lambda: time.sleep(60), lambda: 3)]
    assert "time" in futures[1].exception().kind, futures[1].exception()
    assert [futures[0].result(), futures[2].result()] == [1, 3]


def run_long_pool():
    """The first calls take longer than the executor waits for a measurement. The others only need to outlast the test's reaction."""

    def simulate(n):
        time.sleep(30 if n < 4 else 3)
        print("call", n)
        return n

    with idlegrid.Pool() as pool:
        assert pool.map(simulate, range(40)) == list(range(40))


def run_report():
    """Print more than a unit's own standard output may hold."""

    def report():
        print("x" * (17 << 20))
        os.system("echo child; echo appended >>/dev/stdout")
        ctypes.CDLL(None).printf(b"C \xff\n")

    with idlegrid.Executor(retries=1) as grid:
        grid.submit(report).result()
        assert isinstance(grid.submit(lambda: (print("crash"), os.abort())).exception(), idlegrid.CallFailedError)


def run_notebook():
    variables = {"__name__": "__main__"}
    for cell in json.loads(Path("delays.ipynb").read_text())["cells"]:
        if cell["cell_type"] == "code":
            exec("".join(cell["source"]), variables)
    assert variables["rows"][0] == variables["mean_delay"](Path("data/ATL.csv"))
    assert len(variables["plt"].gca().lines[0].get_xdata()) == 12


def run_endless():
    with idlegrid.Executor(**NUMPY) as grid:
        grid.map(time.sleep, [500], name="endless")
        list(grid.map(time.sleep, [500]))


def run_forget():
    idlegrid.forget("endless")


globals()["run_" + sys.argv[1]]()
