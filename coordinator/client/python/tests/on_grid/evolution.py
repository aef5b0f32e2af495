"""Compares SciPy's differential evolution on the grid with a process pool. The argument is the number of generations."""

import concurrent.futures
import sys

from scipy.optimize import differential_evolution

import idlegrid


def cost(x):
    """A curved valley, in which the search still improves after hundreds of generations."""
    return float((100 * (x[1:] - x[:-1] ** 2) ** 2 + (1 - x[:-1]) ** 2).sum())


def search(workers):
    result = differential_evolution(
        cost, [(-5, 5)] * 10, popsize=4, maxiter=generations, tol=0, seed=1, polish=False, updating="deferred", workers=workers)
    assert result.nit == generations, result
    return result.nfev, result.fun, result.x.tolist(), result.population.tolist(), result.population_energies.tolist()


if __name__ == "__main__":
    generations = int(sys.argv[1])
    with concurrent.futures.ProcessPoolExecutor(2) as pool:
        local = search(pool.map)
    with idlegrid.Executor() as grid:
        remote = search(grid.map)
    assert remote == local, (remote, local)
