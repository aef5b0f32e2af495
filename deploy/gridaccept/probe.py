"""The Python jobs of the acceptance test: runs the check that the first argument names, and prints "passed"."""

import asyncio
import importlib
import multiprocessing
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

FROZEN_SECONDS = 5


def check_start() -> None:
    """The interpreter comes from the job's packages, and has imported the modules above."""
    assert os.path.samefile(sys.prefix, os.environ["CONDA_PREFIX"])


def check_numpy() -> None:
    numpy = importlib.import_module("numpy")
    assert round(numpy.linalg.det(2 * numpy.eye(3))) == 8


def check_multiprocessing() -> None:
    with multiprocessing.Pool(2) as pool:
        assert pool.map(hex, [1, 2]) == ["0x1", "0x2"]


def check_asyncio() -> None:
    """An event loop needs a socket pair, and on Windows its subprocesses need named pipes."""

    async def child_output() -> bytes:
        child = await asyncio.create_subprocess_exec(sys.executable, "-c", "print(42)", stdout=subprocess.PIPE)
        return (await child.communicate())[0]

    assert asyncio.run(child_output()).strip() == b"42"


def check_devnull() -> None:
    subprocess.run([sys.executable, "-c", "print(42)"], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, check=True)
    with open(os.devnull, "w") as null:
        null.write("discarded")
    assert Path(os.devnull).read_text() == ""


def check_paths() -> None:
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "größe.txt")
        file.write_text("42")
        assert file.resolve(strict=True).read_text() == "42"
    for path in (__file__, sys.executable):
        assert os.path.isfile(os.path.realpath(path, strict=True))


def check_long_path() -> None:
    """Creates a path as long as joblib's, and prints the outcome like the probes in probes.go."""
    temp = tempfile.gettempdir()
    folder = Path(temp, "d" * 96)
    file = folder / ("f" * 60)
    subject = f"a path of {len(str(file))} characters in the temporary folder, which has {len(temp)}"
    try:
        folder.mkdir()
        short = Path(temp, "short")
        short.touch()
        short.rename(file)  # Unlike open, this reports Windows' error code.
    except OSError as error:
        print(f"failed {subject}: {error.strerror} (error {getattr(error, 'winerror', error.errno)})")
    else:
        print(f"ok {subject}")


def check_libraries() -> None:
    """On Windows these modules load system libraries that need access to a desktop."""
    import ctypes
    import ssl

    assert ctypes.c_int(42).value == 42
    assert ssl.create_default_context().check_hostname


def check_confined(key: str) -> None:
    try:
        Path(key).read_bytes()
    except OSError:
        return
    raise AssertionError(f"the unit can read {key}")


def check_greedy() -> None:
    """Uses 1 GiB, long enough for a polled limit to notice."""
    blocks = [b"x" * (64 << 20) for _ in range(16)]
    time.sleep(5)
    assert len(blocks) == 16


def check_frozen() -> None:
    """Returns once the process has been stopped for a while."""
    while True:
        before = time.time()
        time.sleep(0.1)
        if time.time() - before > FROZEN_SECONDS:
            return


def check_wheel() -> None:
    assert importlib.import_module("acceptance_wheel").ANSWER == 42


if __name__ == "__main__":
    globals()[f"check_{sys.argv[1]}"](*sys.argv[2:])
    print("passed")
