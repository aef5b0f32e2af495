"""Chooses the packages for an executor's jobs, and has gridctl check them and the other settings."""

import contextlib
import importlib.metadata
import json
import platform
import re
import shutil
import sys
import tempfile
import threading
from collections.abc import Callable, Iterable
from pathlib import Path
from types import ModuleType

from ._distributions import difference_from_release, is_pure, write_archive
from ._errors import GridError
from ._imports import distributions_of, normalize
from ._recent import RecentEnvironments
from ._runner import PACKAGES
from ._server import Event, Server, error_of

# Values of these packages' types pass between the caller and the PCs, so both need the same versions.
DATA_PACKAGES = ("numpy", "pandas", "pyarrow", "scipy")
# The conda packages with the projects' own names would add a GUI toolkit or a cluster scheduler.
SMALLER_PACKAGES = {"dask": "dask-core", "matplotlib": "matplotlib-base"}

# These notes of gridctl are about files that the user has not written.
_INTERNAL_NOTES = ("conda packages provide", "wrote ")
_NAMESAKE_NOTE = re.compile(r"warning: the conda package for (\S+) is not a Python package")
_PACKAGE_HINT = ('hint: choose another version with packages=["NAME=1.2"], send a wheel with wheels=["wheels/*.whl"], '
                 'or use exclude=["NAME"] if the calls do not need it')


def project_of(requirement: str) -> str:
    return normalize(re.split(r"[^\w.-]", requirement.strip(), maxsplit=1)[0])


def imported_modules() -> set[str]:
    """Return the modules that the main script has imported, and the loaded DATA_PACKAGES."""
    in_script = {value.__name__ for value in list(vars(sys.modules["__main__"]).values()) if isinstance(value, ModuleType)}
    # Most notebooks plot only their results, and every additional package means another installation on each PC.
    in_script = {name for name in in_script if name.partition(".")[0] != "matplotlib"}
    return in_script | {name for name in DATA_PACKAGES if name in sys.modules}


def pin_versions(distributions: Iterable[str], from_wheels: set[str], skipped: set[str]) -> set[str]:
    """Return requirements for the distributions in the caller's versions, and for those dependencies that conda would not get right.

    These are the dependencies of wheels, and the optional or required ones that hold data or that the main script has imported.
    """
    in_use = {name for module in imported_modules() for name in distributions_of(module)}
    pins, seen, todo = set(), {__package__, *skipped}, list(distributions)
    while todo:
        if (name := todo.pop()) in seen:
            continue
        seen.add(name)
        try:
            installed = importlib.metadata.distribution(name)
        except importlib.metadata.PackageNotFoundError:  # a dependency for another platform
            continue
        if (package := name if name in from_wheels else SMALLER_PACKAGES.get(name, name)) not in skipped:
            pins.add(f"{package}=={installed.version}")
        for requirement in installed.requires or ():
            if project_of(requirement) in in_use or name in from_wheels and not re.search(r";.*\bextra\b", requirement):
                todo.append(project_of(requirement))
    return pins


def _is_installed(pin: str) -> bool:
    """Report whether a pin of pin_versions has the version that is installed now."""
    package, _, version = pin.partition("==")
    try:
        return bool(package) and importlib.metadata.version(_project_of_package(package)) == version
    except importlib.metadata.PackageNotFoundError:
        return False


def _project_of_package(package: str) -> str:
    return next((name for name, smaller in SMALLER_PACKAGES.items() if smaller == package), package)


def required_by(distributions: Iterable[str], skipped: set[str]) -> set[str]:
    """Return the installed distributions among these and their required dependencies, at any depth."""
    found, todo = set(), list(distributions)
    while todo:
        if (name := todo.pop()) not in found and name not in skipped and name != __package__:
            try:
                requirements = importlib.metadata.requires(name) or ()
            except importlib.metadata.PackageNotFoundError:  # a dependency for another platform
                continue
            found.add(name)
            todo += [project_of(requirement) for requirement in requirements if not re.search(r";.*\bextra\b", requirement)]
    return found


class _Unavailable(GridError):
    """conda-forge does not provide a project in the caller's version."""

    project = ""


class Environment:
    """The settings and packages of an executor's jobs. Packages are only added, so every job can run all earlier calls."""

    def __init__(self, server: Server, notify: Callable[[str], None], settings: dict[str, object], packages: list[str],
                 wheels: list[Path], exclude: list[str]) -> None:
        if platform.python_implementation() != "CPython":
            raise GridError(f"the PCs run CPython, which cannot load functions from {platform.python_implementation()}")
        self._server, self._notify = server, notify
        self._wheels = [wheel.resolve() for wheel in wheels]
        self._from_wheels = {project_of(wheel.name.partition("-")[0]) for wheel in self._wheels}
        self._skipped = set(map(project_of, [*packages, *exclude])).union(*map(distributions_of, exclude))
        self._distributions: set[str] = set()
        self._imported: set[str] = set()
        self._lock = threading.Lock()
        checked, _ = self._check(settings, set())
        self.timeout: float = checked["timeout_seconds"]
        self.cores: int = checked["cores"]
        python = "python={}.{}".format(*sys.version_info)
        self.settings = settings | {"packages": [python, *packages], "environment": "requirements.txt"}
        if wheels:
            self.settings["wheels"] = ["wheels/*.whl"]
        self._pins: set[str] = set()
        self._copied: set[str] = set()  # the distributions that are sent from this machine's disk
        self._recent = RecentEnvironments(server.cache, [self.settings["packages"], settings.get("platforms"), sorted(self._skipped)])
        # The files that each job's folder needs: the requirements, their lock file, the wheels and the copied distributions.
        self.files: dict[str, Path] = {}

    def require(self, distributions: set[str]) -> None:
        """Add distributions, or raise an error that names one which the PCs cannot get."""
        with self._lock:
            wanted = self._distributions | distributions | {"cloudpickle"}
            imported = imported_modules()
            if (wanted, imported) == (self._distributions, self._imported):
                return
            copied = self._copied | self._find_patched(wanted)
            while True:
                pins = {pin for pin in self._pins if project_of(pin) not in copied} | self._pin(wanted, copied)
                try:
                    self._install(pins, copied)
                    break
                except _Unavailable as error:
                    if error.project in copied or not required_by([error.project], {"", *self._from_wheels}) or not is_pure(error.project):
                        raise GridError(str(error)) from None
                    self._notify(f"sending your copy of {error.project}, because conda-forge lacks it")
                    copied.add(error.project)
            self._distributions, self._imported = wanted, imported

    def _pin(self, wanted: set[str], copied: set[str]) -> set[str]:
        pins = pin_versions(wanted | self._from_wheels | copied, self._from_wheels | copied, self._skipped)
        return {pin for pin in pins if project_of(pin) not in copied}

    def _find_patched(self, wanted: set[str]) -> set[str]:
        """Return the distributions for which the release with the same version number would give other results."""
        patched = set()
        for name in sorted(required_by(wanted | set(map(project_of, self._pin(wanted, set()))), self._skipped) - self._from_wheels):
            if (reason := difference_from_release(name)) and is_pure(name):
                self._notify(f"sending your copy of {name}, because {reason}")
                patched.add(name)
            elif reason:
                self._notify(f"warning: the PCs get conda-forge's {name}, which may differ from yours, because {reason}; "
                             f'send yours with wheels=, or accept that with packages=["{name}={importlib.metadata.version(name)}"]')
        return patched

    def _install(self, pins: set[str], copied: set[str]) -> None:
        """Switch to an environment with these packages, unless the current one has them."""
        if self.files and pins <= self._pins and copied == self._copied:
            return
        files: dict[str, Path] = {}
        if not self._wheels and (larger := self._recent.containing(pins, copied, _is_installed)):
            with contextlib.suppress(GridError):  # One of its other packages is no longer available, so use only the needed ones.
                files, pins = self._check(self.settings, larger)[1], larger
        files = files or self._check(self.settings, pins)[1]
        for name in copied:
            files[f"{PACKAGES}/{name}.zip"] = archive = files["requirements.txt"].with_name(name + ".zip")
            write_archive(name, archive)
        if not self._wheels and (problem := self._recent.add(pins)):
            self._notify(problem)
        self.files, self._pins, self._copied = files, pins, copied

    def _check(self, settings: dict[str, object], pins: set[str]) -> tuple[Event, dict[str, Path]]:
        folder = Path(tempfile.mkdtemp(prefix="environment-", dir=self._server.scratch))
        (folder / "requirements.txt").write_text("".join(pin + "\n" for pin in sorted(pins)), encoding="utf-8")
        if "wheels" in settings:
            (folder / "wheels").mkdir()
            for wheel in self._wheels:
                shutil.copyfile(wheel, folder / "wheels" / wheel.name)
        job = write_job_file(folder, settings | {"name": "python", "command": ["python"], "units": 1})
        namesakes = []
        for event in self._server.follow("check", path=str(job)):
            if event["event"] == "notice" and (match := _NAMESAKE_NOTE.match(event["message"])):
                namesakes.append(match[1])
            elif event["event"] == "notice" and not event["message"].startswith(_INTERNAL_NOTES):
                self._notify(event["message"])
        if event["event"] == "error":
            raise _explain(event, sorted(pins))
        if namesakes:
            raise _unavailable(namesakes[0], f"the conda package for {namesakes[0]} is other software")
        return event, {path.relative_to(folder).as_posix(): path for path in folder.rglob("*") if path.is_file() and path != job}


def write_job_file(folder: Path, keys: dict[str, object]) -> Path:
    path = folder / "job.yaml"
    path.write_text(json.dumps(keys, indent=1, ensure_ascii=False), encoding="utf-8")
    return path


def _explain(event: Event, pins: list[str]) -> GridError:
    """Replace the hints about requirements.txt, which the user has not written. Its lines are the pins."""
    for problem in event.get("problems") or ():
        if problem.get("file", "").endswith("requirements.txt"):
            return _unavailable(project_of(pins[problem["line"] - 1]) if problem.get("line") else "", problem["message"])
    return error_of(event)


def _unavailable(project: str, reason: str) -> GridError:
    error = _Unavailable(f"the calls need a package that the PCs cannot get: {reason}\n{_PACKAGE_HINT}")
    error.project = _project_of_package(project)
    return error
