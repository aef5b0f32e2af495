"""Inspects the installed distributions that the PCs may have to get from the caller's disk."""

import base64
import functools
import hashlib
import importlib.metadata
import itertools
import json
import os
import re
import stat
import sys
import urllib.parse
import urllib.request
import zipfile
from collections.abc import Iterator
from importlib.metadata import Distribution
from pathlib import Path

# conda rewrites some files while it installs a package, so only later changes are edits.
CONDA_INSTALL_SECONDS = 60
_COMPILED = re.compile(r"\.(so(\.\d+)*|pyd|dll|dylib|exe)$")
_CONDA_BUILD_FOLDER = re.compile(r"feedstock_root|conda-bld|rattler-build|/croot/|/bld/")


def _origin(distribution: Distribution) -> dict[str, object]:
    """Return where pip has installed a distribution from, unless that was a package index."""
    try:
        origin = json.loads(distribution.read_text("direct_url.json") or "{}")
    except ValueError:
        return {"url": "an unknown place"}
    return origin if isinstance(origin, dict) else {}


@functools.cache
def difference_from_release(name: str) -> str:
    """Describe why an installed distribution may differ from the release with its version number, or return ""."""
    distribution = importlib.metadata.distribution(name)
    url = str(_origin(distribution).get("url", ""))
    is_from_conda = (distribution.read_text("INSTALLER") or "").strip() == "conda" or bool(_CONDA_BUILD_FOLDER.search(url))
    if url and not is_from_conda:
        return "it was not installed from a package index"
    files = distribution.files or []
    record = next((Path(file.locate()) for file in files if file.name == "RECORD" and file.parent.suffix == ".dist-info"), None)
    if record is None or not record.exists():
        return ""
    installed = record.parent.stat().st_mtime + CONDA_INSTALL_SECONDS if is_from_conda else record.stat().st_mtime
    for file in files:
        if file.suffix == ".py" and file.hash and file.hash.mode == "sha256" and file.parts[0] != "..":
            if (path := Path(file.locate())).is_file() and path.stat().st_mtime >= installed:
                digest = hashlib.sha256(path.read_bytes())
                if file.hash.value not in (base64.urlsafe_b64encode(digest.digest()).rstrip(b"=").decode(), digest.hexdigest()):
                    return f"{file} was edited"
    return ""


def installed_files(distribution: Distribution) -> dict[str, Path]:
    """Return the installed files by their names below site-packages. Some system packages list none, but name their modules."""
    root = Path(str(distribution.locate_file("")))
    paths = [root / file for file in distribution.files or () if file.parts[0] != ".." and not file.is_absolute()]
    for top in (distribution.read_text("top_level.txt") or "").split() if distribution.read_text("RECORD") is None else ():
        paths += [*root.glob(f"{top}.*"), *(root / top).rglob("*")]
    return {path.relative_to(root).as_posix(): path for path in paths
            if path.is_file() and "__pycache__" not in path.parts and not re.search(r"\.(dist|egg)-info$", path.relative_to(root).parts[0])}


def is_pure(name: str) -> bool:
    """Report whether an installed distribution consists of Python source and data, and so runs on any PC."""
    files = installed_files(importlib.metadata.distribution(name))
    return any(file.endswith(".py") for file in files) and not any(map(_COMPILED.search, files))


def write_archive(name: str, target: Path) -> None:
    """Write a zip file with a distribution's modules, data and metadata. Equal contents give an equal file."""
    distribution = importlib.metadata.distribution(name)
    with zipfile.ZipFile(target, "w") as archive:
        for member, path in sorted(installed_files(distribution).items()):
            archive.writestr(zipfile.ZipInfo(member), path.read_bytes())
        for member, data in metadata_of(distribution):
            archive.writestr(zipfile.ZipInfo(member), data)


def file_stem(distribution: Distribution) -> str:
    """Return the start of the names of a distribution's wheel and metadata folder."""
    return re.sub(r"[-_.]+", "_", distribution.name) + f"-{distribution.version}"


def metadata_of(distribution: Distribution) -> Iterator[tuple[str, bytes]]:
    """Yield the files that importlib.metadata needs. direct_url.json stays here, because its URL may contain a login."""
    for name in ("METADATA", "entry_points.txt", "top_level.txt"):
        sources = [name, "PKG-INFO", ""] if name == "METADATA" else [name]  # An egg-info may be a single file.
        if text := next(filter(None, map(distribution.read_text, sources)), None):
            yield f"{file_stem(distribution)}.dist-info/{name}", text.encode()


def is_editable(distribution: Distribution) -> bool:
    folder = _origin(distribution).get("dir_info")
    return isinstance(folder, dict) and bool(folder.get("editable"))


@functools.lru_cache(maxsize=256)
def editable_distribution(top: str, location: Path, search_path: tuple[str, ...]) -> Distribution | None:
    """Return the distribution of a top-level module that is imported from its project's folder."""
    in_project = []
    for distribution in importlib.metadata.distributions(path=list(search_path)):
        url = urllib.parse.urlparse(str(_origin(distribution).get("url", "")))
        names = (distribution.read_text("top_level.txt") or "").split()
        if url.scheme == "file" and is_editable(distribution):
            if location.is_relative_to(Path(urllib.request.url2pathname(url.path)).resolve()) and (
                    top in names or not names and location.name == "__init__.py"):
                in_project.append(distribution)
        elif top in names and Path(str(distribution.locate_file(""))).resolve() in location.parents[:2]:
            in_project.append(distribution)
    return next(iter(in_project), None)


def package_files(folder: Path) -> tuple[list[Path], list[Path]]:
    """Return the modules and data below a package's folder, without hidden files, venvs and compiled code.

    The second list has the links. They may lead anywhere, so they are not followed.
    """
    files, links = [], []
    for parent, subfolders, names in os.walk(folder):
        paths = [Path(parent, name) for name in sorted(names + subfolders) if name != "__pycache__"]
        subfolders.clear()
        for path in itertools.filterfalse(_is_hidden, paths):
            if _is_link(path):
                links.append(path)
            elif path.is_dir() and not os.path.exists(path / "pyvenv.cfg"):
                subfolders.append(path.name)
            elif path.is_file() and not _COMPILED.search(path.name):
                files.append(path)
    return files, links


def _is_hidden(path: Path) -> bool:
    if sys.platform == "win32" and path.lstat().st_file_attributes & stat.FILE_ATTRIBUTE_HIDDEN:
        return True
    return path.name.startswith(".")


def _is_link(path: Path) -> bool:
    if sys.platform == "win32" and path.lstat().st_reparse_tag == stat.IO_REPARSE_TAG_MOUNT_POINT:  # a junction
        return True
    return path.is_symlink()
