"""Measures the executor beside dask.distributed with two workers. It prints the samples of one benchmark as JSON."""

import concurrent.futures
import json
import random
import sys
import time
from unittest import mock

import distributed
import joblib
import numpy as np
from sklearn.datasets import make_classification
from sklearn.model_selection import GridSearchCV
from sklearn.svm import SVC

import idlegrid


def timed(work):
    began = time.perf_counter()
    result = work()
    return time.perf_counter() - began, result


def compare(rounds, warm_up, on_grid, on_dask):
    """Return Dask's and the grid's seconds for each round. Each round has a new executor, which has no measurements yet."""
    samples = {"dask": [], "grid": []}
    with distributed.Client(n_workers=2, threads_per_worker=1, host="127.0.0.1", dashboard_address=None) as client:
        client.run(warm_up)
        with idlegrid.Executor() as grid:
            list(grid.map(lambda _: (warm_up(), time.sleep(3))[1], range(6)))
        for n in range(rounds):
            results = []
            for name, work in [("grid", on_grid), ("dask", lambda: on_dask(client))][::-1 if n % 2 else 1]:
                seconds, result = timed(work)
                samples[name].append(seconds)
                results.append(result)
            assert results[0] == results[1], results
    return samples


def compare_maps(rounds, function, count):
    def on_grid():
        with idlegrid.Executor() as grid:
            return list(grid.map(function, range(count)))

    return compare(rounds, lambda: function(0), on_grid, lambda client: client.gather(client.map(function, range(count), pure=False)))


def trivial(rounds):
    return compare_maps(rounds, lambda n: n + 1, 10_000)


def numeric(rounds):
    def sort(seed, repeats):
        # One array serves all repeats. The cost of new ones depends on malloc's settings, which differ in Dask's workers.
        rng, values, total = np.random.default_rng(seed), np.empty(100_000), 0.0
        for _ in range(repeats):
            rng.random(out=values).sort()
            total += float(values[0])
        return total

    repeats = round(0.5 * 500 / timed(lambda: sort(0, 500))[0])
    return compare_maps(rounds, lambda seed: sort(seed, repeats), 200)


def search(rounds):
    X, y = make_classification(8000, flip_y=0.1, random_state=0)

    def scores(candidates):
        model = GridSearchCV(SVC(), {"C": np.geomspace(0.1, 10, candidates)}, cv=5, refit=False)
        return model.fit(X, y).cv_results_["mean_test_score"].tolist()

    def run(**backend):
        with joblib.parallel_config(**backend):
            return scores(candidates)

    def warm_up():
        GridSearchCV(SVC(), {}).fit(X[:50], y[:50])

    candidates = round(120 * 3 / timed(lambda: scores(3))[0])
    with joblib.parallel_config(backend="idlegrid"):
        scores(2)
    return compare(rounds, warm_up, lambda: run(backend="idlegrid"), lambda client: run(backend="dask"))


def latency(rounds):
    """Return the times at which the calls of one long job end and their futures complete. The Go side watches the stewards."""

    def call(seconds):
        time.sleep(seconds)
        return time.time()

    rng = random.Random(0)
    with idlegrid.Executor() as grid:
        list(grid.map(call, [2.1] * 4))
        results = grid.map(call, [rng.uniform(0.6, 1) for _ in range(100 * rounds)], name="latency")
        completed = [time.time() for _ in concurrent.futures.as_completed(list(grid._scheduler._open))]
        return {"grid": completed, "ended": sorted(results)}


def steady(rounds):
    """Count the refused submissions, which the executor would otherwise retry without an error."""
    pacer = idlegrid._pacing.Pacer
    with mock.patch.object(pacer, "refused", autospec=True, side_effect=pacer.refused) as refused, idlegrid.Executor() as grid:
        futures, began = [], time.monotonic()
        for n in range(2000):
            time.sleep(max(0, began + 0.3 * n - time.monotonic()))
            futures.append(grid.submit(abs, -n))
    assert [future.result() for future in futures] == list(range(2000))
    return {"refusals": refused.call_count}


if __name__ == "__main__":
    print(json.dumps(globals()[sys.argv[1]](int(sys.argv[2]))))
