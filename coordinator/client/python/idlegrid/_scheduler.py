"""Turns calls into jobs, and results into completed futures. One thread owns all state; other threads post actions to it."""

import contextlib
import copy
import functools
import queue
import re
import secrets
import shutil
import tempfile
import threading
import time
from collections import deque
from collections.abc import Callable, Hashable
from concurrent.futures import Future, InvalidStateError
from pathlib import Path
from typing import Any, NamedTuple

from ._calls import Call
from ._chunks import MAX_JOB_UNITS, Backlog, Unit
from ._environment import Environment
from ._errors import CallFailedError, GridError, RiskError
from ._failures import CallFuture, Failures, unread_warning
from ._files import Attachment, files_in
from ._flush import flush
from ._jobfolder import CHECKED_FILES, Changes, read_changes, read_last_printed, read_output, read_position, read_results, write_job
from ._jobs import Job, WaitingResult
from ._named import NamedMap
from ._notice import evidence, info, notice_of, warning
from ._pacing import MAX_JOBS_AHEAD, Pacer
from ._progress import SCREEN_SECONDS, Progress, printable
from ._returned import Returned, unreturned
from ._risks import Evidence, Risks
from ._runner import CHANGED_FILES
from ._sent import Sent
from ._server import LAST_EVENTS, Event, Server, error_of
from ._sleep import Feeders, SleepNotes
from ._timing import TimingNotes
from ._unsent import Unsent

# A submission that fails in these ways is repeated, for example while the coordinator restarts.
TEMPORARY_ERRORS = ("unavailable", "exhausted")
LIMIT_HINT = ("the script continues when there is room. Each round of a loop takes a job, so prefer fewer and larger rounds, "
              "and use one executor or pool for all of them")
ERROR_OUTPUT_LINES = 15
# A caller who sets a longer timeout expects long calls, whatever the earlier ones took.
LONG_TIMEOUT_SECONDS = 6 * 3600
# An agent may end a unit's standard error with these remarks, which gridctl turns into warnings.
AGENT_REMARK = re.compile(r"(?:\[idlegrid(?: copy)?: .{1,5000}\]\n){1,2}\Z")
# The runner reports evidence in lines of standard error; see _runner.py.
RUNNER_REMARK = re.compile(r"idlegrid: \[(may-differ|lost:processes|value:[\w .-]{1,80})\] (.{1,1000}); (.{1,200})\n")
# After so many failed units in a row, most calls probably fail, and the calls of further failed units run singly.
MAX_FAILED_UNITS = 4
# Above this number, backlogs without calls are deleted, together with their measurements.
MAX_BACKLOGS = 100


class Policy(NamedTuple):
    """The options of an executor that concern its jobs and their results."""

    trusted: bool
    local: bool
    replace_files: bool
    max_units: int | None  # at the same time


class Scheduler:
    def __init__(self, server: Server, environment: Environment, progress: Progress, risks: Risks, sent: Sent, unsent: Unsent,
                 policy: Policy) -> None:
        self._risks = risks
        self._server, self._environment, self._progress, self._sent, self._unsent = server, environment, progress, sent, unsent
        self._trusted, self._local, self._max_units = policy.trusted, policy.local, policy.max_units
        self._returned = Returned(server, progress, policy.trusted, policy.replace_files)
        self._timing, self._sleep = TimingNotes(progress), SleepNotes(progress.note, policy.max_units is not None)
        self.feeders = Feeders()
        self._actions: queue.SimpleQueue[Callable[[], None]] = queue.SimpleQueue()
        self._lock = threading.RLock()  # guards the fields up to _crash, which other threads use too
        self._open: dict[Future[Any], NamedMap | None] = {}  # the unfinished futures
        self._total = self._cancelled = self._failed = 0  # since the executor was idle
        self._failures: dict[Failures, None] = {}  # an ordered set
        self._closed = False
        self._crash: BaseException | None = None
        self._cancellations = threading.Event()
        self._backlogs: dict[Hashable, Backlog] = {}  # by NamedMap, or by the key of a function
        self._jobs: set[Job] = set()
        self._starting: dict[NamedMap, Future[None]] = {}
        self._pacer = Pacer()
        self._refusal = ""
        self._thread = threading.Thread(target=self._run, name="idlegrid-scheduler", daemon=True)
        self._thread.start()

    def add(self, key: Hashable, calls: list[Call]) -> None:
        """Queue calls. Those with equal keys are expected to take about equally long."""
        self._accept(calls, None, lambda: self._queue(self._backlog_of(key), calls))

    def add_named(self, named: NamedMap, calls: list[Call], unsealed_jobs: dict[str, list[list[int]]]) -> Future[None]:
        """Resume or start a named map, whose calls are in the order of their indices.

        The future is done when the grid has all of its unfinished calls, or has refused them.
        """
        jobs = {} if self._local else unsealed_jobs
        started: Future[None] = Future()

        def resume() -> None:
            backlog = self._backlog_of(named)
            self._starting[named] = started
            for name, units in jobs.items():
                backlog.running_units += len(units)
                job = Job(name, {n: Unit(backlog, [calls[i] for i in unit], 0) for n, unit in enumerate(units)}, named)
                self._start(job, "attach", job=name)
            running = {index for units in jobs.values() for unit in units for index in unit}
            self._queue(backlog, [call for call in calls if call.index not in running])

        self._accept(calls, named, resume)
        return started

    def cancel(self, selects: Callable[[NamedMap | None], bool] = lambda _: True) -> None:
        """Cancel the unfinished futures, selected by their map. The jobs of named maps keep running."""
        with self._lock:
            futures = [future for future, named in self._open.items() if selects(named)]
        for future in futures:
            future.cancel()

    def stop_following_named(self) -> None:
        self.cancel(lambda named: named is not None)

    def check_open(self) -> None:
        if self._closed:
            raise RuntimeError("cannot schedule new futures after shutdown") from self._crash

    def close(self) -> None:
        """Refuse further calls, and end gridctl after the last one."""
        self._closed = True  # No lock: the garbage collector may call this from anywhere.
        self._actions.put(lambda: None)

    def join(self, timeout: float | None = None) -> bool:
        """Wait for the end, and report whether it has come."""
        if threading.current_thread() is self._thread:
            raise RuntimeError("a future's callback cannot wait for its executor")
        self._thread.join(timeout)
        return not self._thread.is_alive()

    def raise_unseen_risk(self) -> None:
        """Raise the first RiskError that the script has not seen. Call this after the end."""
        unseen = [failures.risk for failures in self._failures if failures.risk and not failures.risk_was_read]
        self._failures = {}
        if unseen:
            raise unseen[0]

    def _accept(self, calls: list[Call], named: NamedMap | None, action: Callable[[], None]) -> None:
        with self._lock:
            self.check_open()
            self._total += len(calls)
            for call in calls:
                self._open[call.future] = named
                call.future.add_done_callback(self._finished)
            self._actions.put(action)

    def _finished(self, future: Future[Any]) -> None:
        with self._lock:
            del self._open[future]
            self._cancelled += future.cancelled()
            if isinstance(future, CallFuture) and future.has_failed():
                self._failed += 1
                self._failures[future.failures] = None
        if future.cancelled():
            future.set_running_or_notify_cancel()  # This wakes wait and as_completed.
            if not self._cancellations.is_set():
                self._cancellations.set()
                self._actions.put(self._drop_cancelled)

    def _run(self) -> None:
        try:
            while self._step():
                pass
        except BaseException as error:
            with self._lock:
                self._closed, self._crash = True, error
                futures = [*self._open, *self._starting.values()]
            for future in futures:
                with contextlib.suppress(InvalidStateError):  # It was cancelled meanwhile.
                    future.set_exception(error)
        finally:
            self._progress.repeat_warnings()
            if unread := unread_warning(self._failures):
                self._progress.note(unread)
            self._server.close()

    def _step(self) -> bool:
        if not self._local and self._actions.empty():  # A job is not late if its results are waiting here.
            self._review_jobs()
        delay = self._submit_if_due()
        with self._lock:
            done, total, cancelled, failed = self._total - len(self._open), self._total, self._cancelled, self._failed
            if done == total:
                self._total = self._cancelled = self._failed = 0
            finished = self._closed and done == total and not self._jobs and self._actions.empty()
        reasons = [job.reason for job in self._jobs if not job.closed_with]  # A job may be waiting just for another of these.
        reason = self._refusal or (max(reasons) if reasons and all(reasons) else "")
        self._progress.update(done - cancelled - failed, total, reason, is_over=done == total, failed=failed)
        for named in list(self._starting):
            if not self._backlogs[named].waiting and all(job.state for job in self._jobs if job.named is named):
                self._starting.pop(named).set_result(None)
        if finished:
            return False
        try:
            action = self._actions.get(timeout=None if done == total else min(delay, SCREEN_SECONDS))
        except queue.Empty:
            return True
        action()
        for _ in range(self._actions.qsize()):
            self._actions.get()()
        return True

    def _backlog_of(self, key: Hashable) -> Backlog:
        if key not in self._backlogs and len(self._backlogs) >= MAX_BACKLOGS:
            self._backlogs = {k: b for k, b in self._backlogs.items() if b.waiting or b.running_units or k in self._starting}
        backlog = self._backlogs.setdefault(key, Backlog())
        if not backlog.waiting and not backlog.running_units:
            backlog.was_regrouped = backlog.is_overdue = False
        return backlog

    def _queue(self, backlog: Backlog, calls: list[Call], first: bool = False) -> None:
        if calls := [call for call in calls if not call.future.done()]:
            backlog.waiting.extendleft(reversed(calls)) if first else backlog.waiting.extend(calls)
            self._pacer.calls_arrived(time.monotonic())

    def _drop_cancelled(self) -> None:
        self._cancellations.clear()
        for backlog in self._backlogs.values():
            backlog.waiting = deque(call for call in backlog.waiting if not call.future.done())
        for job in self._jobs:
            job.has_cancelled_calls = any(future.cancelled() for future in job.futures())
            if job.waiting and not job.closed_with and job.has_all_results():
                self._try_to_deliver(job, functools.partial(self._release, job, is_last=True))
            self._close_if_unneeded(job)

    def _close_if_unneeded(self, job: Job) -> None:
        # A job whose results were all saved earlier stays open. It can be sealed once gridctl has sent them again.
        if job.closed_with or job.units and not (job.has_cancelled_calls and all(future.done() for future in job.futures())):
            return
        # An interrupted submission of a named map is cancelled too. Its calls run when the map is resumed.
        keeps_running = job.named is not None and (job.state or not job.folder) and not self._local
        self._close(job, "detach" if keeps_running and (job.units or job.has_risk) else "cancel" if job.units else "ack")

    def _slots(self) -> int:
        return min(max(1, self._server.cores // self._environment.cores), self._max_units or MAX_JOB_UNITS)

    def _may_submit_all(self) -> bool:
        """The grid cannot limit the units that run at once, so max_units is enforced by keeping calls here."""
        return not self._local and (self._max_units is None or len(self._open) <= self._max_units)

    def _review_jobs(self) -> None:
        jobs = [job for job in self._jobs if not job.named and not job.closed_with]
        for job in jobs:
            self._replace_if_misjudged(job)
        has_waiting_calls = any(backlog.waiting for key, backlog in self._backlogs.items() if not isinstance(key, NamedMap))
        if not self._may_submit_all():
            obstacle = f"it sends {self._max_units} at a time; omit processes= or max_workers= to send them all"
        elif has_waiting_calls and (self._refusal or len(self._jobs) >= MAX_JOBS_AHEAD):
            obstacle = "the grid cannot take more of its jobs yet"
        else:
            obstacle = self.feeders.reason()
        self._sleep.update([job for job in jobs if not job.closed_with], has_waiting_calls, obstacle)

    def _replace_if_misjudged(self, job: Job) -> None:
        if not job.is_overdue and job.is_late():
            job.is_overdue = True
            for backlog in job.backlogs():
                backlog.mark_overdue()
            enables_sleep = self._may_submit_all() and not self._refusal and not job.survives_sleep()
            if enables_sleep and not job.has_overdue_calls() and job.may_be_replaced():
                job.mark_calls_overdue()
                self._close(job, "cancel")
        elif job.has_tiny_units(self._slots()) and not self._refusal and not any(b.was_regrouped for b in job.backlogs()):
            for backlog in job.backlogs():
                backlog.was_regrouped = True  # Otherwise a long call among short ones could restart many times.
            if job.may_be_replaced():
                self._close(job, "cancel")

    def _submit_if_due(self) -> float:
        """Submit a job if it is time for one. Return the seconds until the next may be due."""
        slots, timeout, now = self._slots(), self._environment.timeout, time.monotonic()
        room = MAX_JOB_UNITS if self._max_units is None else self._max_units - sum(len(job.units) for job in self._jobs)
        named = next((key for key, backlog in self._backlogs.items() if isinstance(key, NamedMap) and backlog.waiting), None)
        wanted = [b for b in self._backlogs.values() if b.wants_units(slots)]
        long = [b for b in self._backlogs.values() if b.waiting and b.is_long(slots) and self._may_submit_all()]
        # Submitting ahead waits for other uploads. With a feeder, it would make a job for every few results.
        may_go_ahead = all(job.state for job in self._jobs) and not self.feeders.reason()
        if room <= 0 or not (named or wanted or long and may_go_ahead):
            return SCREEN_SECONDS
        if (delay := self._pacer.next_job_at(len(self._jobs), is_ahead=not (named or wanted)) - now) > 0:
            return delay
        is_unattended = bool(named) or not wanted or any(backlog in long for backlog in wanted)
        units: list[Unit] = self._backlogs[named].take_all(timeout, room) if named else []
        for backlog in () if named else long if is_unattended else wanted:
            take = backlog.take_unattended if is_unattended else backlog.take_units
            units += take(slots, timeout, room - len(units))
        self._pacer.submitted(now)
        self._submit(units, named, is_unattended)
        return 0

    def _submit(self, units: list[Unit], named: NamedMap | None, is_unattended: bool) -> None:
        # The name of a confidential job is public.
        function = "calls" if "group" in self._environment.settings else units[0].calls[0].function.file_name()
        job = Job(f"python-{function}-{secrets.token_hex(4)}", dict(enumerate(units)), named)
        job.is_unattended, job.is_unmeasured = is_unattended, any(backlog.call_seconds is None for backlog in job.backlogs())
        # Short-lived jobs have a limit of their own, which lets a loop have many rounds.
        job.is_short_lived = not self._may_take_long(job)
        try:
            if self._refuse_risky_calls(job):
                return self._requeue(job)
            environment = copy.copy(self._environment)  # Another thread may add packages after the check.
            if not self._local:
                self._sent.check_unasked(call.function for unit in units for call in unit.calls)
                self._sent.report()
            if changed := job.calls_with_changed_files():
                for call, file in changed:
                    call.fail(GridError(f"{file} was changed or deleted before it could be sent"))
                return self._requeue(job)
            job.folder = Path(tempfile.mkdtemp(prefix="job-", dir=self._server.scratch))
            if named and not self._local:
                job.name = named.new_job([[call.index for call in unit.calls] for unit in units])
            keep = {"keep": "1d"} if job.is_short_lived else {}
            absolute_path = self._unsent.absolute_path({call.function for call in job.calls()})
            path, allow = write_job(job.folder, units, {"name": job.name, **keep}, environment, self._trusted, bool(absolute_path))
        except OSError as error:
            return self._fail(job, GridError(f"cannot write the job's files: {error}", "internal"))
        except GridError as error:
            return self._fail(job, error)
        self._start(job, "submit", path=str(path), allow=allow, accept_risks=CHECKED_FILES + self._risks.accepted,
                    absolute_path=absolute_path, cancel_on_exit=named is None)

    def _refuse_risky_calls(self, job: Job) -> bool:
        """Fail the calls whose code needs something that is not sent, and report whether there are any."""
        errors = self._unsent.check({call.function for call in job.calls()})
        for function in errors:
            self._unsent.forget(function)
        for call in (*job.calls(), *(call for backlog in job.backlogs() for call in backlog.waiting)) if errors else ():
            if call.function in errors:
                call.fail(errors[call.function].replacing(None))
        return bool(errors)

    def _may_take_long(self, job: Job) -> bool:
        if not self._environment.timeout_is_default and self._environment.timeout > LONG_TIMEOUT_SECONDS:
            return True
        return job.is_unattended or job.is_unmeasured or job.has_overdue_calls() or any(b.is_long(self._slots()) for b in job.backlogs())

    def _start(self, job: Job, request: str, /, **fields: object) -> None:
        self._jobs.add(job)
        job.handle = self._server.start(request, lambda event: self._actions.put(lambda: self._handle(job, event)), python=True, **fields)

    def _close(self, job: Job, request: str) -> None:
        job.closed_with, job.reason = request, ""
        self._requeue(job)
        self._server.send(request, job.handle)
        if request == "detach" and job.named and job.named.folder.exists():
            self._progress.note(info(f"the map {job.named.name} keeps running", "call it again to resume it"))

    def _handle(self, job: Job, event: Event) -> None:
        kind = event["event"]
        if kind in LAST_EVENTS:
            self._remove(job, error_of(event) if kind == "error" else None)
        elif kind == "notice" and "template" in event:
            self._timing.show(event, job.name, job.units)
        elif kind == "notice":
            self._progress.note(notice_of(event))
        elif job.closed_with:
            pass
        elif kind == "submitted":
            job.admitted(event["state"], self._slots(), self._jobs)
            self._refusal = ""
            if job.folder and not self._local:  # On Windows it has copies of the calls' files.
                shutil.rmtree(job.folder, ignore_errors=True)  # _remove tries again.
            self._pacer.admitted()
        elif kind == "waiting":
            job.reason, job.is_held = event.get("message", ""), event.get("held", False)
        elif kind == "result":
            self._try_to_deliver(job, lambda: self._receive(job, event))
            self._close_if_unneeded(job)
        elif kind == "done":
            self._try_to_deliver(job, lambda: self._release(job, is_last=True))
            if not job.closed_with:
                self._end(job, event["state"])

    def _try_to_deliver(self, job: Job, deliver: Callable[[], None]) -> None:
        try:
            deliver()
        except (OSError, GridError) as error:  # A named map's job keeps its results for the next attempt.
            self._fail(job, GridError(f"cannot read or save a result: {error}", "internal"))
            self._close(job, "detach" if job.named else "cancel")

    def _end(self, job: Job, state: str) -> None:
        """Handle a job that has ended with results missing. Their calls run again, unless someone has just cancelled the job."""
        is_resumed, just_cancelled = job.folder is None, state == "cancelled" and job.state != "cancelled"
        if just_cancelled or state != "expired" and not is_resumed:
            cause = f" ({job.reason})" if state == "held" and job.reason else ""
            self._fail(job, GridError(f"the job {job.name} ended before the call had a result: it is {state}{cause}", state))
        elif state == "expired" and job.units:
            job.mark_calls_overdue()
            self._progress.note(warning("a job expired before all its calls had finished, so those calls start again"))
        self._close(job, "detach" if job.named and job.has_risk else "cancel")

    def _remove(self, job: Job, error: GridError | None) -> None:
        self._jobs.remove(job)
        was_refused = bool(job.folder) and not job.state
        is_gone = error is not None and error.kind == "not_found" and not job.folder and not job.state
        if job.folder:
            shutil.rmtree(job.folder, ignore_errors=True)  # gridctl deletes any remains when it ends.
        # If gridctl itself has failed, the job may have been admitted.
        may_be_live = job.closed_with == "detach" if error is None else not is_gone and (not was_refused or error.kind == "internal")
        if job.named and not may_be_live:
            job.named.remove_job(job.name)
        if error is None or is_gone:
            self._requeue(job)
        elif job.closed_with:
            self._progress.note(warning(f"the job {job.name} may still be live: {error}"))
        elif was_refused and error.kind in TEMPORARY_ERRORS:
            self._refusal = str(error)
            if error.kind == "exhausted":  # This can last for hours, so it is shown even without progress.
                self._progress.note(warning(f"calls wait until the grid has room for their job: {error}", LIMIT_HINT, topic="exhausted"))
            self._pacer.refused(time.monotonic())
            self._requeue(job)
        else:
            self._fail(job, error)

    def _take_unit(self, job: Job, number: int) -> Unit:
        unit = job.units.pop(number)
        unit.backlog.running_units -= 1
        return unit

    def _requeue(self, job: Job) -> None:
        for number in reversed(list(job.units)):
            unit = self._take_unit(job, number)
            self._queue(unit.backlog, unit.calls, first=True)

    def _fail(self, job: Job, error: GridError) -> None:
        if job.named in self._starting and not job.state:
            self._starting.pop(job.named).set_exception(error)
        for number in list(job.units):
            for call in self._take_unit(job, number).calls:
                call.fail(copy.copy(error))

    def _receive(self, job: Job, event: Event) -> None:
        unit, folder = job.units[event["unit"]], Path(event["folder"])
        failure = event.get("failure") or {"kind": "exit", "text": "its process exited"}
        try:
            results = read_results(folder, len(unit.calls)) if event["status"] == "accepted" else None
            changes = read_changes(folder)
        except ValueError as error:
            results, failure = None, {"kind": "corrupt", "text": f"a PC returned malformed results: {error}"}
        stderr, outcomes = read_output(folder / "stderr") if results else "", results.outcomes if results else []
        # A resumed map gets results again whose files are here already. A named map keeps the results of cancelled calls too.
        is_needed = any(not call.future.done() or job.named and call.future.cancelled() for call in unit.calls[:len(outcomes) or None])
        review = self._unsent.review(unit.calls, folder / "out" / CHANGED_FILES, stderr, outcomes)
        if results is None:
            _isolate_failure(unit, folder, failure, event.get("stopped", False))
            self._queue(unit.backlog, self._take_unit(job, event["unit"]).calls, first=True)
        else:
            warnings = list(map(notice_of, event.get("warnings", ())))
            self._progress.output(RUNNER_REMARK.sub("", AGENT_REMARK.sub("", stderr) if warnings else stderr))
            self._risks.notify(*(notice for notice in warnings if not notice.name))
            found = [*review.reported, *(notice for notice in warnings if notice.name), *(evidence(*r) for r in RUNNER_REMARK.findall(stderr))]
            job.waiting[event["unit"]] = WaitingResult(results, changes if is_needed else None, found, review.find_unsettled)
        if (is_last := job.has_all_results()) or not self._risks.judge(review.find_unsettled()):
            self._release(job, is_last)

    def _release(self, job: Job, is_last: bool) -> None:
        """Deliver the waiting results whose mentioned files are no risk, or all of them if no further result is expected."""
        for number, waiting in list(job.waiting.items()):
            if is_last or not self._risks.judge(waiting.find_unsettled()):
                self._deliver(job, number)

    def _deliver(self, job: Job, number: int) -> None:
        """Complete the calls of a unit with its waiting result."""
        unit = job.units[number]
        results, changes, found, find_unsettled = job.waiting.pop(number)
        risk = None if changes is None else self._apply(changes, unit.calls, job.named, found + find_unsettled())
        finished = list(zip(unit.calls, results.outcomes, results.printed))
        if risk:
            job.has_risk |= any(data.startswith(b"R") for data in results.outcomes)
            self._unsent.forget(unit.calls[0].function)
        elif changes is not None and job.named:  # A saved call never runs again, so its files come first. One that has raised runs again.
            saved = job.named.save({call.index: (data, printed) for call, data, printed in finished if data.startswith(b"R")})
            for path in saved:  # Their new names may not be on disk yet.
                flush(self._server, job.named.folder, path)
        unit.backlog.record(results.durations)
        job.record(results.durations)
        for call, data, printed in finished:
            call.print_output(printed)
            call.deliver(data, self._trusted, None if job.named else self._returned.keep_result, risk)
        self._progress.results_delivered()
        self._queue(unit.backlog, self._take_unit(job, number).calls, first=True)

    def _apply(self, changes: Changes, calls: list[Call], named: NamedMap | None, found: list[Evidence]) -> RiskError | None:
        """Deliver a unit's files, unless the evidence so far has a risk. Return the error about the unit's risks."""
        function, inputs = calls[0].function, functools.cache(lambda: _inputs_of(calls))
        found = [*found, *unreturned(changes, function.folder)]
        found += [evidence("unknown" if name in function.unused_attributes else f"value:{name}",
                           f"the PCs have another value of {name}, because they import your modules afresh", "pass such values as arguments")
                  for name, digest in function.attribute_digests.items() if changes.attributes.get(name, digest) != digest]
        consequence = f"a result of {function.name} is withheld"
        if risk := self._risks.judge(found, consequence):
            if kept := self._returned.keep(changes, function.folder):
                risk.args = (f"{risk}\nhint: the files that the calls wrote are in {kept}",)
        else:
            delivered, differences = self._returned.deliver(changes, function, named, lambda name: inputs().get(name))
            self._unsent.files_arrived(delivered)
            risk = self._risks.judge(differences, consequence)
        if risk and named and not self._local:
            risk.args = (f"{risk}\nhint: the grid keeps the results for the next run of this map; to compute them again after a repair, "
                         f"call idlegrid.forget({named.name!r})",)
        return risk


def _inputs_of(calls: list[Call]) -> dict[str, Attachment]:
    """Return the files of some calls by their normal names. A later call's version replaces an earlier one."""
    attachments = (attachment for call in calls for attachment in (*call.function.attachments, *call.arguments.attachments))
    return {Path(file.name).as_posix(): file for file in files_in(attachments) if file.name}


def _isolate_failure(unit: Unit, folder: Path, failure: dict[str, str], stopped: bool) -> None:
    """Fail the running call only if it was stopped, or ran first in its unit. A later one may have suffered from its predecessors."""
    position = read_position(folder, len(unit.calls))
    unit.backlog.failed_units += 1
    if unit.backlog.failed_units >= MAX_FAILED_UNITS:
        for call in unit.calls:
            call.alone = True
    if position and not stopped:
        unit.calls[position].alone = True
        return
    # The agent's remarks about job.yaml and the job's files mean nothing to the caller.
    output = [line for line in read_output(folder / "stderr").splitlines() if not line.startswith("[idlegrid:")]
    reason = failure["text"].partition("\nits inputs: ")[0].replace("memory: in the job file", "memory=")
    unit.calls[position or 0].print_output(read_last_printed(folder))
    for call in unit.calls if position is None else [unit.calls[position]]:
        message = "\n  | ".join([f"{call.describe()} failed: {reason}", *output[-ERROR_OUTPUT_LINES:]])
        call.fail(CallFailedError(printable(message), failure["kind"]))
