"""The working directory of a unit's calls, and the changes that they make to it. It travels with each job."""

import contextlib
import filecmp
import importlib
import os
import re
import shutil
import stat
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

# Larger files are linked into the working directory instead of copied.
MAX_COPY_BYTES = 1 << 20
# A unit's outcome may have 16,384 files and just under 1 GiB.
MAX_FILES = 16_000
MAX_BYTES = 1000 << 20
MAX_NAME_BYTES = 1000
# SQLite creates and deletes these files by itself.
SQLITE_ENDINGS = ("-wal", "-shm", "-journal")
# In a job's folder, the name of a file or value is its key with this suffix.
KEY_SUFFIX = ".attached"

# The key of each file and whether it is executable, by its name. A folder has an empty key.
FileList = dict[str, tuple[str, bool]]


class Workspace:
    """The calls' working directory, with their files and local modules."""

    def __init__(self, unit: Path, folder: str = "", start: str = "") -> None:
        self.folder = Path(folder or tempfile.mkdtemp())
        (self.folder / start).mkdir(parents=True, exist_ok=True)
        self._sources = [unit.absolute(), Path("shared").absolute()]
        self._placed: dict[Path, tuple[str, tuple[int, ...]]] = {}  # the key and the stamp of each relative path
        self._folders: set[Path] = {Path(start)}  # that were placed
        self._latest: dict[int, FileList] = {}
        self._next_measurement = 0.0

    def find(self, key: str) -> Path:
        own, shared = (folder / (key + KEY_SUFFIX) for folder in self._sources)
        return own if own.exists() else shared

    def place(self, lists: tuple[FileList, ...]) -> bool:
        """Add a call's files. Return False if that would overwrite a file that an earlier call has written."""
        has_new_files = False
        for position, files in enumerate(lists):
            if self._latest.get(position) is files:
                continue
            self._latest[position] = files
            for text, (key, is_executable) in files.items():
                name = Path(text)
                if not key:
                    (self.folder / name).mkdir(parents=True, exist_ok=True)
                    self._folders.add(name)
                elif name not in self._placed or self._placed[name][0] != key:
                    if self._has_changed(name):
                        return False
                    self._place(name, key, is_executable)
                    has_new_files = True
        if has_new_files:
            importlib.invalidate_caches()
        return True

    def is_filling_up(self) -> bool:
        """Report whether further calls might write more than the unit can return. Measuring takes at most 5% of the time."""
        if (started := time.monotonic()) < self._next_measurement:
            return False
        sizes = [(self.folder / name).stat().st_size for name in self._changed()]
        self._next_measurement = started + max(0.2, 20 * (time.monotonic() - started))
        return len(sizes) > MAX_FILES / 4 or sum(sizes) > MAX_BYTES / 4

    def stamps(self) -> dict[Path, tuple[int, ...]]:
        """Return a value that changes when a file or folder is written, added or removed."""
        stamps = {}
        for name in self._entries():
            with contextlib.suppress(OSError):  # It is a broken link, or a running process has just removed it.
                stamps[name] = _stamp_of(self.folder / name)
        return stamps

    def export(self, target: Path, used_bytes: int) -> dict[str, list[str]]:
        """Copy the new and changed files into target. Return the other fields of _jobfolder.Changes that concern files."""
        executable, omitted, count = [], [], 0
        for name in sorted(self._changed()):
            status, text = (self.folder / name).stat(), name.as_posix()
            is_valid = not re.search("[\\\\\ud800-\udfff]", text) and len(text.encode()) <= MAX_NAME_BYTES
            if not is_valid or count == MAX_FILES or used_bytes + status.st_size > MAX_BYTES:
                omitted.append(text)
                continue
            count, used_bytes = count + 1, used_bytes + status.st_size + 2 * MAX_NAME_BYTES
            (target / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(self.folder / name, target / name)
            if os.name == "posix" and status.st_mode & stat.S_IXUSR:
                executable.append(text)
        deleted = [name.as_posix() for name in self._placed if not (name.name.endswith(SQLITE_ENDINGS) or (self.folder / name).is_file())]
        links, folders = [], []
        for name in self._entries():
            if (self.folder / name).is_symlink():
                if name not in self._placed or os.readlink(self.folder / name) != str(self.find(self._placed[name][0])):
                    links.append(name.as_posix())
            elif name not in self._folders and (self.folder / name).is_dir() and not any((self.folder / name).iterdir()):
                folders.append(name.as_posix())
        return {"executable": executable, "omitted": omitted, "deleted": sorted(deleted), "links": sorted(links), "folders": sorted(folders)}

    def _place(self, name: Path, key: str, is_executable: bool) -> None:
        source, target = self.find(key), self.folder / name
        target.parent.mkdir(parents=True, exist_ok=True)
        target.unlink(missing_ok=True)
        if os.name == "posix" and source.stat().st_size > MAX_COPY_BYTES and not is_executable and not _needs_own_name(source, name):
            target.symlink_to(source)
        else:
            shutil.copyfile(source, target)
            if is_executable:
                target.chmod(0o755)
            os.utime(target, (time.time() - 10,) * 2)  # Even an immediate write then changes the stamp.
        self._placed[name] = key, _stamp_of(target)

    def _changed(self) -> Iterator[Path]:
        return filter(self._has_changed, self._entries())

    def _entries(self) -> Iterator[Path]:
        for folder, subfolders, files in os.walk(self.folder):
            subfolders[:] = [name for name in subfolders if name != "__pycache__"]
            relative = Path(folder).relative_to(self.folder)
            yield from (relative / name for name in subfolders + files)

    def _has_changed(self, name: Path) -> bool:
        path = self.folder / name
        if not path.is_file():
            return False
        if name not in self._placed:
            return True
        (key, before), now = self._placed[name], _stamp_of(path)
        return now != before and (now[0] != before[0] or path.is_symlink() or not filecmp.cmp(self.find(key), path, shallow=False))


def _stamp_of(path: Path) -> tuple[int, ...]:
    status = path.stat()
    return status.st_mode & stat.S_IXUSR, status.st_size, status.st_mtime_ns, status.st_ino


def _needs_own_name(source: Path, name: Path) -> bool:
    """Modules and databases resolve a link, and then look for other files beside its target."""
    if name.suffix == ".py" or name.name.endswith((*SQLITE_ENDINGS, ".wal")):
        return True
    with source.open("rb") as file:
        header = file.read(16)
    return header == b"SQLite format 3\0" or header[8:12] == b"DUCK"
