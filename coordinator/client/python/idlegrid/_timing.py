"""Shows gridctl's notices about long and restarted units, with the names of their calls."""

from collections import Counter

from ._chunks import Unit
from ._notice import Notice
from ._progress import Progress, listing
from ._server import Event

_RESTART_HINT = "calls have no checkpoints, so divide the work into shorter calls, or submit it as a job.yaml with restart_files"


class TimingNotes:
    def __init__(self, progress: Progress) -> None:
        self._progress = progress
        self._received: Counter[tuple[str, str]] = Counter()  # by job and kind

    def show(self, event: Event, job: str, units: dict[int, Unit]) -> None:
        """units are those of the job that have no result yet."""
        kind = event["kind"]
        names = [_describe(units[number]) if number in units else "a call that has now ended" for number in event.get("named_units", ())]
        text = event["template"].replace("{units}", ", ".join(names))
        hint = _RESTART_HINT if kind == "restarts" else _stop_hint(job, event.get("named_units", []))
        # One map makes many jobs, whose other notices would all say the same.
        self._received[job, kind] += 1
        function = next((unit.calls[0].function.name for unit in units.values()), "")
        topic = "" if kind == "runaway" else f"{kind} {function} {self._received[job, kind]}"
        self._progress.note(Notice("info" if kind == "long" else "warning", text, hint, topic))


def _stop_hint(job: str, named: list[int]) -> str:
    if not named:
        return f"gridctl status {job} --units lists the units, and gridctl cancel {job} --unit N stops one"
    return f"to end it with CallFailedError, type in another terminal: gridctl cancel {job} --unit {','.join(map(str, named))}"


def _describe(unit: Unit) -> str:
    """The grid does not know which of a unit's calls is running."""
    if len(unit.calls) == 1:
        return unit.calls[0].describe()
    items = [str(call.item) for call in unit.calls if call.item is not None]
    return f"a batch of {len(unit.calls)} calls of {unit.calls[0].function.name}" + (f" (items {listing(items)})" if items else "")
