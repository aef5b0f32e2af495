"""Chooses the versions that the PCs get from conda-forge, and the distributions that are sent from the caller's disk."""

import importlib.metadata
import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass

from ._distributions import difference_from_release, is_pure
from ._errors import GridError
from ._imports import distributions_of, normalize
from ._notice import Notify, evidence, info

# Values of these packages' types pass between the caller and the PCs, so both need the same versions.
DATA_PACKAGES = ("numpy", "pandas", "pyarrow", "scipy")
# The conda packages with the projects' own names would add a GUI toolkit or a cluster scheduler.
SMALLER_PACKAGES = {"dask": "dask-core", "matplotlib": "matplotlib-base"}


def project_of(requirement: str) -> str:
    return normalize(re.split(r"[^\w.-]", requirement.strip(), maxsplit=1)[0])


def pin_versions(distributions: Iterable[str], imported: set[str], from_wheels: set[str], skipped: set[str]) -> set[str]:
    """Return requirements for the distributions in the caller's versions, and for those dependencies that conda would not get right.

    These are the dependencies of wheels, and the optional or required ones that provide an imported module.
    """
    in_use = {name for module in imported for name in distributions_of(module)}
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


def project_of_package(package: str) -> str:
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


class Unavailable(GridError):
    """conda-forge does not provide a package in the caller's version. Its name is empty if no single package is at fault."""

    def __init__(self, package: str, message: str) -> None:
        super().__init__(message)
        self.project = project_of_package(package)


@dataclass
class PackageChooser:
    notify: Notify
    compiled_hint: str  # for a changed distribution that cannot be copied; it may have the fields {name} and {version}
    from_wheels: set[str]
    skipped: set[str]

    def choose(self, wanted: set[str], imported: set[str], copied: set[str], install: Callable[[set[str], set[str]], None]) -> None:
        """Call install with pins and the distributions to copy. If it raises Unavailable, retry with a copy of that project."""
        copied = copied | self._find_patched(wanted, imported)
        while True:
            try:
                return install(self._pin(wanted, imported, copied), copied)
            except Unavailable as error:
                if error.project in copied or not required_by([error.project], {"", *self.from_wheels}) or not is_pure(error.project):
                    raise GridError(str(error)) from None
                self.notify(info(f"sending your copy of {error.project}, because conda-forge lacks it"))
                copied.add(error.project)

    def _pin(self, wanted: set[str], imported: set[str], copied: set[str]) -> set[str]:
        pins = pin_versions(wanted | self.from_wheels | copied, imported, self.from_wheels | copied, self.skipped)
        return {pin for pin in pins if project_of(pin) not in copied}

    def _find_patched(self, wanted: set[str], imported: set[str]) -> set[str]:
        """Return the distributions for which the release with the same version number would give other results."""
        patched, pinned = set(), set(map(project_of, self._pin(wanted, imported, set())))
        for name in sorted(required_by(wanted | pinned, self.skipped) - self.from_wheels):
            if (reason := difference_from_release(name)) and is_pure(name):
                self.notify(info(f"sending your copy of {name}, because {reason}"))
                patched.add(name)
            elif reason:
                self.notify(evidence(f"package:{name}", f"the PCs get conda-forge's {name}, which may differ from yours, because {reason}",
                                     self.compiled_hint.format(name=name, version=importlib.metadata.version(name))))
        return patched
