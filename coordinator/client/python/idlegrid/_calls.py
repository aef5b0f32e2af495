"""Calls, and the delivery of their outcomes to futures."""

import contextlib
import linecache
import re
import sys
from collections.abc import Callable
from concurrent.futures import InvalidStateError
from dataclasses import dataclass, field
from pathlib import Path

from ._decode import UntrustedResultError, decode
from ._errors import CallFailedError, RemoteTraceback, RiskError
from ._failures import CallFuture, Failures
from ._files import Attachment
from ._pickling import Pickled, References
from ._progress import printable
from ._risks import Evidence
from ._secrets import Secret
from ._stdout import Stdout


@dataclass(eq=False)
class Function:
    """The part that the calls of one map or submit have in common."""

    name: str
    folder: Path  # the job's folder at submission
    submitted: float  # on the monotonic clock
    stored: Attachment  # with the initializer
    state: Attachment  # see _state.py
    seeds: dict[str, bytes]
    attachments: tuple[Attachment, ...]  # including stored, state and the local modules
    references: References
    own_modules: frozenset[str]  # top-level names of the user's code
    distributions: set[str]
    attribute_digests: dict[str, str]  # of the local modules' computed attributes
    unused_attributes: set[str]  # those of them that the calls' code does not mention
    settings: list[object]  # the variables, changed attributes, initializer and precision, which a named map must keep
    user_files: dict[str, list[Attachment]]  # of all its calls, by the reason for which they are sent
    secrets: list[Secret]  # of all its calls
    folder_names: tuple[str, ...]  # of the folders that the calls get without their files
    stdout: Stdout
    start: str = ""  # see _files.Place
    import_folders: frozenset[str] = frozenset()  # the subfolders from which its local modules are imported
    other_files: list[str] | None = None  # that go with the folder; None if that is not sent
    of_other_calls: tuple[Attachment, ...] = ()  # those of attachments that give every call the files of all arguments
    scope: str = ""  # see _offer.OtherFiles
    notices: list[Evidence] = field(default_factory=list)  # about the values and arguments that its calls get or lack
    failures: Failures = field(default_factory=Failures)

    def file_name(self) -> str:
        return re.sub(r"[^A-Za-z0-9_]", "", self.name.rpartition(".")[2])[:40]

    def find_own_class(self, module: str, qualname: str) -> type | None:
        if module.partition(".")[0] not in self.own_modules:
            return None
        if (module, qualname) in self.references.classes:
            return self.references.classes[module, qualname]
        if module == "__main__":  # Only its pickled classes were sent, unlike those of a local module.
            return None
        found: object = sys.modules.get(module)
        for name in qualname.split("."):
            found = getattr(found, "__dict__", {}).get(name)
        return found if isinstance(found, type) and (found.__module__, found.__qualname__) == (module, qualname) else None


@dataclass(eq=False)
class Call:
    function: Function
    arguments: Pickled
    index: int = 0  # in its map; in a named one, as that was saved
    item: int | None = None  # its position in a map
    future: CallFuture = field(init=False)
    alone: bool = False  # It was running when a unit failed, so it gets a unit of its own.
    was_overdue: bool = False  # It has restarted because its job was overdue or expired, which must not happen again.

    def __post_init__(self) -> None:
        self.future = CallFuture(self.function.name, self.function.failures)

    def describe(self) -> str:
        return f"the call of {self.function.name}" + ("" if self.item is None else f" for item {self.item}")

    def fail(self, error: BaseException) -> None:
        with contextlib.suppress(InvalidStateError):  # It was cancelled.
            self.future.set_exception(error)

    def print_output(self, captured: bytes) -> None:
        """Print the standard output of the run that is about to complete the future. As at home, a failed write fails the call."""
        if captured and not self.future.done():
            try:
                self.function.stdout.write(captured)
            except (OSError, ValueError) as error:
                self.fail(error)

    def deliver(self, data: bytes, trusted: bool, keep: Callable[[Path, str, bytes], Path] | None = None,
                risk: RiskError | None = None) -> None:
        """Complete the future with an encoded outcome. keep saves the pickle of a refused result, and risk replaces a value."""
        try:
            outcome = decode(data, self.function.find_own_class, trusted)
        except UntrustedResultError as error:
            if keep and error.pickled and not self.future.done():
                self._keep(error, error.pickled, keep)
            if risk:
                error.add_note(str(risk))
            return self.fail(error.with_traceback(None))
        except ValueError as error:
            return self.fail(CallFailedError(f"the result of {self.describe()} cannot be read: {printable(str(error))}", "corrupt"))
        if outcome.error is not None:
            cause = RemoteTraceback("\n" + self._with_source(printable(outcome.traceback)) + (str(risk or "") or _hint(outcome.error)))
            vars(BaseException)["__cause__"].__set__(outcome.error, cause)  # The class may be frozen.
            return self.fail(outcome.error)
        if risk:
            return self.fail(risk.replacing(lambda: outcome.value))
        with contextlib.suppress(InvalidStateError):
            self.future.set_result(outcome.value)

    def _keep(self, error: UntrustedResultError, pickled: bytes, keep: Callable[[Path, str, bytes], Path]) -> None:
        name = self.function.file_name() + ("" if self.item is None else f"-item-{self.item}")
        try:
            error.path = keep(self.function.folder, name, pickled)
            note = f"It is saved in {error.path}. If you trust the PCs, read it with pickle.load or this error's load()"
        except OSError as cause:
            note = f"It could not be saved ({cause}). If you trust the PCs, this error's load() returns it"
        error.args = (f"{error}. {note}",)

    def _with_source(self, traceback: str) -> str:
        """Add the lines of scripts and notebook cells, whose source the PC does not have."""

        def add_line(frame: re.Match[str]) -> str:
            line = linecache.getline(frame[1], int(frame[2])).strip() if frame[1] in self.function.references.sources else ""
            return frame[0] + (f"    {line}\n" if line else "")

        return re.sub(r'^  File "([^"\n]*)", line (\d{1,9}), in .*\n(?!    )', add_line, traceback, flags=re.MULTILINE)


def _hint(error: Exception) -> str:
    if isinstance(error, ImportError):
        return "hint: list a package that is imported indirectly in packages=, and such a local module in inputs="
    if isinstance(error, FileNotFoundError):
        return ("hint: a call sees the files and folders that its arguments name as pathlib.Path or as relative strings, "
                "and those in inputs=. Hidden files need inputs=, and files outside the current folder need root=, "
                "or Path and allow=")
    return ""
