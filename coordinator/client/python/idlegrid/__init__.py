"""Run Python calls on the idle PCs of an office.

    with idlegrid.Executor(memory="2GiB") as grid:
        results = list(grid.map(fit, files))

idlegrid.Pool takes the place of multiprocessing.Pool.

The package starts gridctl from PATH and uses its login. If joblib is installed, importing it also registers the backend "idlegrid".
"""

import importlib.util

from ._decode import RemoteError, UntrustedResultError
from ._errors import CallFailedError, GridError, RiskError
from ._executor import Executor, forget
from ._pool import AsyncResult, Pool
from ._version import __version__

__all__ = ["AsyncResult", "CallFailedError", "Executor", "GridError", "Pool", "RemoteError", "RiskError", "UntrustedResultError",
           "__version__", "forget"]

if importlib.util.find_spec("joblib") is not None:
    from ._joblib import register

    register()
