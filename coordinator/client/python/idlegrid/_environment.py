"""Keeps the packages of an executor's jobs, and has gridctl check them and the other settings."""

import contextlib
import functools
import importlib.metadata
import json
import platform
import shutil
import sys
import tempfile
import threading
from collections.abc import Callable
from pathlib import Path
from types import ModuleType

from ._distributions import write_archive
from ._errors import GridError
from ._imports import distributions_of, find_dependencies
from ._notice import evidence, info, namesake_in, notice_of
from ._packages import DATA_PACKAGES, PackageChooser, Unavailable, project_of, project_of_package, required_by
from ._recent import RecentEnvironments
from ._risks import Risks
from ._runner import PACKAGES
from ._server import Event, Server, error_of

_COMPILED_HINT = 'send yours with wheels=, or choose conda-forge\'s with packages=["{name}={version}"]'
_PACKAGE_HINT = ('hint: choose another version with packages=["NAME=1.2"], send a wheel with wheels=["wheels/*.whl"], '
                 'or use exclude=["NAME"] if the calls do not need it')


def imported_modules() -> set[str]:
    """Return the modules that the main script has imported, and the loaded DATA_PACKAGES."""
    in_script = {value.__name__ for value in list(vars(sys.modules["__main__"]).values()) if isinstance(value, ModuleType)}
    # Most notebooks plot only their results, and every additional package means another installation on each PC.
    in_script = {name for name in in_script if name.partition(".")[0] != "matplotlib"}
    return in_script | {name for name in DATA_PACKAGES if name in sys.modules}


def _is_installed(pin: str) -> bool:
    """Report whether a pin of pin_versions has the version that is installed now."""
    package, _, version = pin.partition("==")
    try:
        return bool(package) and importlib.metadata.version(project_of_package(package)) == version
    except importlib.metadata.PackageNotFoundError:
        return False


class Environment:
    """The settings and packages of an executor's jobs. Packages are only added, so every job can run all earlier calls."""

    def __init__(self, server: Server, risks: Risks, settings: dict[str, object], packages: list[str],
                 wheels: list[Path], exclude: list[str]) -> None:
        if platform.python_implementation() != "CPython":
            raise GridError(f"the PCs run CPython, which cannot load functions from {platform.python_implementation()}")
        self._server, self._notify, self._accepted = server, risks.notify, risks.accepted
        self._wheels = [wheel.resolve() for wheel in wheels]
        from_wheels = {project_of(wheel.name.partition("-")[0]) for wheel in self._wheels}
        skipped = set(map(project_of, [*packages, *exclude])).union(*map(distributions_of, exclude))
        self._chooser = PackageChooser(risks.notify, _COMPILED_HINT, from_wheels, skipped)
        self._distributions: set[str] = set()
        self._imported: set[str] = set()
        self._checked_modules: set[str] = set()
        self._lock = threading.Lock()
        checked, _ = self._check(settings, set())
        self.timeout: float = checked["timeout_seconds"]
        self.timeout_is_default: bool = checked.get("timeout_is_default", False)
        self.cores: int = checked["cores"]
        python = "python={}.{}".format(*sys.version_info)
        self.settings = settings | {"packages": [python, *packages], "environment": "requirements.txt"}
        if wheels:
            self.settings["wheels"] = ["wheels/*.whl"]
        self._pins: set[str] = set()
        self._copied: set[str] = set()  # the distributions that are sent from this machine's disk
        self._recent = RecentEnvironments(server.cache, [self.settings["packages"], settings.get("platforms"), sorted(skipped)])
        # The files that each job's folder needs: the requirements, their lock file, the wheels and the copied distributions.
        self.files: dict[str, Path] = {}

    def require(self, distributions: set[str], modules: set[str], approve: Callable[[set[str]], None]) -> None:
        """Add the distributions that some modules need, or raise an error that names one which the PCs cannot get.

        approve gets the distributions that are about to be sent from this machine's disk, and may raise an error to prevent that.
        """
        with self._lock:
            wanted = self._distributions | distributions | {"cloudpickle"}
            imported = imported_modules()
            if (wanted, imported) != (self._distributions, self._imported):
                self._chooser.choose(wanted, imported, self._copied, functools.partial(self._install, approve))
                self._distributions, self._imported = wanted, imported
            if self._copied and not modules <= self._checked_modules:
                self._checked_modules |= modules
                self._note_undeclared(modules)

    def _note_undeclared(self, modules: set[str]) -> None:
        """Adding these packages instead could fail, or send private ones, for calls that work without them."""
        try:
            imported = find_dependencies(modules, followed=self._copied).distributions
        except (GridError, OSError, RecursionError) as error:
            return self._notify(evidence("unknown", f"cannot check the imports of your copied packages: {error}"))
        provided = required_by({project_of_package(project_of(pin)) for pin in self._pins} | self._copied, set())
        if missing := sorted(imported - provided - self._chooser.skipped):
            self._notify(evidence("unknown", f"the PCs will not have {', '.join(missing)}, which your copied packages import but do not require",
                                  "if the calls need such a package, import it inside their function"))

    def _install(self, approve: Callable[[set[str]], None], pins: set[str], copied: set[str]) -> None:
        """Switch to an environment with these packages and the earlier ones, unless the current one has them."""
        pins = pins | {pin for pin in self._pins if project_of(pin) not in copied}
        if self.files and pins <= self._pins and copied == self._copied:
            return
        files: dict[str, Path] = {}
        if not self._wheels and (larger := self._recent.containing(pins, copied, _is_installed)):
            with contextlib.suppress(GridError):  # One of its other packages is no longer available, so use only the needed ones.
                files, pins = self._check(self.settings, larger)[1], larger
        files = files or self._check(self.settings, pins)[1]
        approve(copied - self._copied)
        for name in copied:
            files[f"{PACKAGES}/{name}.zip"] = archive = files["requirements.txt"].with_name(name + ".zip")
            write_archive(name, archive)
        if not self._wheels and (problem := self._recent.add(pins)):
            self._notify(info(problem))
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
        for event in self._server.follow("check", path=str(job), accept_risks=self._accepted):
            if event["event"] == "notice" and (project := namesake_in(event)):
                namesakes.append(project)
            elif event["event"] == "notice":
                self._notify(notice_of(event))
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
    return Unavailable(project, f"the calls need a package that the PCs cannot get: {reason}\n{_PACKAGE_HINT}")
