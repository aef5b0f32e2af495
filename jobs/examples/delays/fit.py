"""Print a bootstrap interval for the mean delay of flights from one airport."""

import sys
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

BATCHES = 100
RESAMPLES_PER_BATCH = 1000


def bootstrap_interval(delays: NDArray[np.float64], random: np.random.Generator) -> tuple[float, float]:
    """Return the 95 % percentile interval of the mean."""
    shape = (RESAMPLES_PER_BATCH, len(delays))
    means = [random.choice(delays, shape).mean(axis=1) for _ in range(BATCHES)]
    low, high = np.percentile(np.concatenate(means), [2.5, 97.5])
    return float(low), float(high)


def main(path: Path) -> None:
    airport = path.stem
    delays = np.loadtxt(path, delimiter=",", skiprows=1, usecols=1)
    # Seeding by airport gives the same interval with and without the grid.
    low, high = bootstrap_interval(delays, np.random.default_rng(list(airport.encode())))
    print(f"{airport},{len(delays)},{delays.mean():.2f},{low:.2f},{high:.2f}")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
