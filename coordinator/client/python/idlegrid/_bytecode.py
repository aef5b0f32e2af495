"""Compiles the modules that travel with each job. Otherwise every unit would compile them, and gridctl would search them in every job."""

import functools
import importlib.util
import io
import marshal
import zipfile
from pathlib import Path

RUNNER_PACKAGE = "idlegrid_runner"
_ARCHIVE = "modules.zip"
# The flags and the unused hash of a .pyc file that Python does not compare with its source (PEP 552).
_UNCHECKED = (1).to_bytes(4, "little") + bytes(8)


def write_runner(folder: Path) -> None:
    """Write RUNNER_PACKAGE into a job's folder."""
    package = folder / RUNNER_PACKAGE
    package.mkdir()
    (package / "__init__.py").write_text(f"import os\n__path__ = [os.path.join(__path__[0], {_ARCHIVE!r})]\n", encoding="ascii")
    (package / _ARCHIVE).write_bytes(_archive())


@functools.cache
def _archive() -> bytes:
    """The sources are for tracebacks, and for a Python with another bytecode format. No path or time of this machine is included."""
    folder, buffer = Path(__file__).resolve().parent, io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        for path in sorted([*folder.glob("_runner*.py"), *folder.glob("_encode*.py")]):
            source = path.read_bytes()
            code = compile(source, f"/{RUNNER_PACKAGE}/{path.name}", "exec", dont_inherit=True, optimize=0)
            archive.writestr(zipfile.ZipInfo(path.name), source)
            archive.writestr(zipfile.ZipInfo(path.name + "c"), importlib.util.MAGIC_NUMBER + _UNCHECKED + marshal.dumps(code))
    return buffer.getvalue()
