"""The client of a host, and the operations on its VIOLINs."""

from __future__ import annotations

import csv
import os
import re
import warnings
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Callable, Mapping, Optional, Sequence, Union

from .arguments import checked
from .bridge import Bridge, ViolinError, bridge_of
from .handles import Capture, Handle, Process, Subscription, encode, run_to_end, timeout_option

Command = Union[str, Sequence[str]]
Duration = Union[str, float]
Group = Union[str, Sequence[str]]
LocalPath = Union[str, "os.PathLike[str]"]

# The status of `violin exec` if the entity was not reached.
_UNREACHABLE = 125


@dataclass(frozen=True)
class Completed:
    """The result of a program in a machine."""

    status: int
    stdout: str
    stderr: str


@checked
class InjectedFault:
    """The faults of one call. In a ``with`` block, they are healed at the end."""

    def __init__(self, violin: Violin, ids: Sequence[str]) -> None:
        self.violin = violin
        self.ids = ids

    def heal(self) -> None:
        """Ends these faults, unless they have ended already. Others stay."""
        self.violin.heal(ids=self.ids)

    def __enter__(self) -> InjectedFault:
        return self

    def __exit__(self, *_: object) -> None:
        self.heal()


@checked
class Client:
    """A client of the daemon of a host. ``dir`` is its folder (default: ``$VIOLIN_DIR``, else that of this user)."""

    def __init__(self, dir: Optional[LocalPath] = None) -> None:
        self.dir = None if dir is None else os.path.abspath(dir)
        # The ids of the VIOLINs that this client created.
        self._created: set[str] = set()

    @property
    def _bridge(self) -> Bridge:
        return bridge_of(self.dir)

    def apply(
        self,
        topology: Any,
        timeout: Optional[float] = None,
        *,
        folder: Optional[LocalPath] = None,
        name: Optional[str] = None,
        variables: Optional[Mapping[str, Any]] = None,
        driver: Optional[str] = None,
        lab_root: Optional[LocalPath] = None,
        local: bool = False,
        update: bool = False,
        wait: bool = True,
        pull: Optional[str] = None,
        replace: bool = False,
        allow_outside: bool = False,
    ) -> Violin:
        """Creates or changes a VIOLIN, and waits until it runs. ``topology`` is a ``Topology``, a dict or a path.

        docs/reference/library.md describes the options.
        """
        options = {
            **_options(folder=folder, name=name, variables=variables, driver=driver, labRoot=lab_root),
            **_options(local=local, update=update, wait=wait, pull=pull, replace=replace, allowOutside=allow_outside),
            **timeout_option(timeout),
        }
        applied = self._bridge.call("apply", source=_source(topology), options=options)
        violin = self.violin(applied["name"])
        violin.warnings = applied["warnings"]
        if applied["isCreated"]:
            self._created.add(applied["id"])
        return violin

    def plan(
        self,
        topology: Any,
        *,
        folder: Optional[LocalPath] = None,
        name: Optional[str] = None,
        variables: Optional[Mapping[str, Any]] = None,
        driver: Optional[str] = None,
        lab_root: Optional[LocalPath] = None,
        local: bool = False,
        update: bool = False,
    ) -> dict[str, Any]:
        """Returns what ``apply`` would change, as ``violin plan --json``."""
        options = {
            **_options(folder=folder, name=name, variables=variables, driver=driver, labRoot=lab_root),
            **_options(local=local, update=update),
        }
        return self._bridge.call("plan", source=_source(topology), options=options)

    def violin(self, name: str) -> Violin:
        """Returns an existing VIOLIN."""
        return Violin(name, self)

    def violins(self) -> Any:
        """Returns a row for each VIOLIN: a pandas frame if pandas is installed, else a list."""
        return _frame(self.api("list"))

    def problems(self) -> list[dict[str, str]]:
        """Returns what needs attention, each with ``code``, ``severity``, ``name``, ``detail`` and ``remedy``."""
        return self._bridge.call("problems")

    def events(self, follow: bool = False) -> Subscription:
        """Returns the stored events of this host, and with ``follow`` also later ones."""
        return self.api("events", follow=follow)

    def api(self, method: str, /, **request: Any) -> Any:
        """Calls a method of docs/reference/openapi.yaml. Returns its answer, or a ``Subscription`` of its rows."""
        bridge = self._bridge
        id, answer = bridge.start("api", method=method, request=request)
        return answer["value"] if "value" in answer else Subscription(bridge, id)

    def run(
        self,
        scenario: LocalPath,
        output: LocalPath,
        /,
        *,
        allow_outside: bool = False,
        **variables: Union[str, int, float],
    ) -> Any:
        """Runs an experiment on this host, as the function ``run``."""
        return _run(self, scenario, output, variables, allow_outside)


@checked
class Violin:
    """A running VIOLIN.

    The end of a ``with`` block ends the programs, captures and subscriptions of this object. If its client created the
    VIOLIN, it also deletes the VIOLIN.
    """

    def __init__(self, name: str, client: Optional[Client] = None) -> None:
        self.name = name
        self.client = client or Client()
        # The warnings of the `apply` that returned it.
        self.warnings: list[str] = []
        # What this object started and nobody has closed.
        self._handles: set[Handle] = set()

    def exec(
        self,
        entity: str,
        command: Command,
        *,
        input: Union[str, bytes] = "",
        check: bool = True,
        timeout: Optional[float] = None,
        user: Optional[str] = None,
    ) -> Completed:
        """Runs a shell line, or a program with its arguments. Raises ViolinError if it fails and ``check`` is set.

        Without ``check``, a machine that was not reached gives the status 125. ``timeout`` always raises.
        Without ``user``, the command runs as root, but in a service of Compose as the user of that service.
        """
        options = {**timeout_option(timeout), **_options(user=user)}
        request = {"command": _command(command), "data": encode(input or ""), "options": options}
        status, stdout, stderr = run_to_end(self.client._bridge, violin=self.name, target=entity, **request)
        code = "refused"
        if isinstance(status, ViolinError):
            if status.code == "timeout" and timeout is not None:
                raise status
            code, stderr = status.code, stderr + f"violin: {status}\n".encode()
            status = 2 if code == "usage" else _UNREACHABLE
        done = Completed(status, _text(stdout), _text(stderr))
        if check and status != 0:
            raise ViolinError(f"{command!r} in {entity} ended with status {status}: {done.stderr.strip()}", code=code)
        return done

    def spawn(self, entity: str, command: Command) -> Process:
        """Starts a program in the background. It ends at the latest with this Python process."""
        bridge = self.client._bridge
        id, pid = bridge.start("spawn", violin=self.name, target=entity, command=_command(command))
        return Process(bridge, id, pid)._owned_by(self._handles)

    def copy_to(self, entity: str, local: LocalPath, path: str) -> None:
        """Copies a local file or folder into a machine."""
        self._call("copyTo", entity, local, path)

    def copy_from(self, entity: str, path: str, local: LocalPath) -> None:
        """Copies a file or folder out of a machine."""
        self._call("copyFrom", entity, path, local)

    def capture(self, target: str, file: LocalPath) -> Capture:
        """Starts to capture ``MACHINE:NIC`` or a vLAN into a pcapng file."""
        bridge = self.client._bridge
        id, _ = bridge.start("capture", violin=self.name, target=target, path=file)
        return Capture(bridge, id)._owned_by(self._handles)

    def show(self) -> dict[str, Any]:
        """Returns the state of the VIOLIN, as ``violin show --json``."""
        return self._call("show")

    def port(self, entity: str, port: int, protocol: str = "tcp") -> int:
        """Returns the published port of the host that leads to a port of a machine."""
        return self._call("port", entity, port, protocol)

    def stats(self) -> dict[str, Any]:
        """Returns the counters of its vNICs, vLANs and trunks."""
        return self._call("stats")

    def entities(self) -> Any:
        """Returns a row for each machine: a pandas frame if pandas is installed, else a list."""
        words = ("name", "kind", "driver", "image", "host", "state", "reason")
        return _frame([{word: row[word] for word in words} for row in self.show()["entities"]])

    def wait(self, timeout: float = 120) -> None:
        """Waits until all machines run."""
        self._call("wait", timeout_option(timeout))

    def link(self, entity: str, nic: Optional[str] = None, **settings: Any) -> None:
        """Changes a link, such as ``link("a", delay="50ms", loss="1%")``.

        All methods for links take a vNIC as ``"r:eth1"`` or as ``"r", "eth1"``. A machine alone stands for its
        ``eth0``, or else for its only vNIC.
        """
        bridge = self.client._bridge
        _on_nic(entity, nic, lambda target: bridge.call("setLink", violin=self.name, target=target, settings=settings))

    def partition(
        self,
        first: Group,
        second: Group,
        *,
        one_way: bool = False,
        port: Optional[int] = None,
        for_: Optional[Duration] = None,
    ) -> InjectedFault:
        """Drops the packets between two groups of machines. The hosts end each fault after ``for_``, such as ``"5s"``."""
        return self._inject("partition", _names(first), _names(second), for_=for_, oneWay=one_way, port=port)

    def delay(
        self,
        first: Group,
        second: Group,
        by: str,
        *,
        one_way: bool = False,
        port: Optional[int] = None,
        jitter: Optional[str] = None,
        loss: Optional[str] = None,
        rate: Optional[str] = None,
        seed: Optional[int] = None,
        for_: Optional[Duration] = None,
    ) -> InjectedFault:
        """Adds a delay such as ``"40ms"`` between two groups of machines."""
        options = {"oneWay": one_way, "port": port, "jitter": jitter, "loss": loss, "rate": rate, "seed": seed}
        return self._inject("delay", _names(first), _names(second), by, for_=for_, **options)

    def pause(self, entity: Group, *, for_: Optional[Duration] = None) -> InjectedFault:
        """Pauses the program of a machine and its descendants."""
        return self._inject("pause", _names(entity), for_=for_)

    def kill(self, entity: Group, *, for_: Optional[Duration] = None) -> InjectedFault:
        """Kills the program of a machine and its descendants, and keeps it down."""
        return self._inject("kill", _names(entity), for_=for_)

    def crash(self, entity: Group, *, for_: Optional[Duration] = None) -> InjectedFault:
        """Cuts the power of a virtual machine with ``keep:``. It loses its unsynced writes."""
        return self._inject("crash", _names(entity), for_=for_)

    def resume(self, entity: Group) -> None:
        """Continues a paused program, starts a killed one, or boots a crashed machine."""
        self._call("resume", _names(entity))

    def disk(self, entity: Group, mode: str, *, by: Optional[str] = None, for_: Optional[Duration] = None) -> InjectedFault:
        """Makes the disks of a virtual machine ``"slow"``, ``"stalled"``, ``"failing"`` or ``"full"``."""
        return self._inject("disk", _names(entity), mode, for_=for_, by=by)

    def clock(self, entity: Group, offset: str, *, for_: Optional[Duration] = None) -> InjectedFault:
        """Sets the clock of a machine to its host's time plus an offset such as ``"+5s"``. ``"0"`` resets the clock."""
        return self._inject("clock", _names(entity), offset, for_=for_)

    def faults(self) -> list[dict[str, Any]]:
        """Returns its active faults, as ``violin fault list --json``."""
        return self._call("faults")

    def heal(self, *, ids: Optional[Sequence[str]] = None) -> None:
        """Ends the faults with these ids, or all."""
        self._call("heal", {} if ids is None else {"ids": _names(ids)})

    def _inject(self, kind: str, *args: Any, for_: Optional[Duration], **options: Any) -> InjectedFault:
        duration = f"{for_ * 1000:.0f}ms" if isinstance(for_, (int, float)) else for_
        return InjectedFault(self, self._call(kind, *args, _options(**options, **{"for": duration}))["ids"])

    def reset_link(self, entity: str, nic: Optional[str] = None) -> None:
        """Removes all settings of a link."""
        _on_nic(entity, nic, lambda target: self._call("resetLink", target))

    def link_down(self, entity: str, nic: Optional[str] = None, *, carrier: bool = True) -> None:
        """Cuts a link. With ``carrier=False``, the machine's interface also loses its carrier."""
        _on_nic(entity, nic, lambda target: self._call("linkDown", target, {"carrier": carrier}))

    def link_up(self, entity: str, nic: Optional[str] = None) -> None:
        """Restores a link that was cut."""
        _on_nic(entity, nic, lambda target: self._call("linkUp", target))

    def stop(self, entity: str) -> None:
        """Stops a machine. Without ``keep`` its changed files go to the trash."""
        self._call("stop", entity)

    def start(self, entity: str) -> None:
        """Starts a stopped machine."""
        self._call("start", entity)

    def checkpoint(self, name: str, *, replace: bool = False) -> None:
        """Saves a checkpoint, as ``violin checkpoint``."""
        self._call("checkpoint", name, {"replace": replace})

    def checkpoints(self) -> list[dict[str, Any]]:
        """Returns its checkpoints, oldest first."""
        return self._call("checkpoints")

    def delete_checkpoint(self, name: str) -> None:
        """Deletes a checkpoint from all hosts."""
        self._call("deleteCheckpoint", name)

    def rollback(self, name: Optional[str] = None) -> None:
        """Returns to a checkpoint, by default the last one, as ``violin rollback``."""
        self._call("rollback", *([] if name is None else [name]))

    def check(
        self, checks: Union[Mapping[str, Any], LocalPath, None] = None, *, deadline: Optional[float] = None
    ) -> dict[str, Any]:
        """Runs the checks of its topology, of a file, or of a dict. Returns the report of ``violin check --json``."""
        given = {} if checks is None else {"checks": checks}
        options = {} if deadline is None else {"maxDeadlineMs": round(deadline * 1000)}
        return self.client._bridge.call("check", violin=self.name, options=options, **given)

    def trace(
        self,
        sender: str,
        to: str,
        *,
        ipv6: Optional[bool] = None,
        tcp: Optional[int] = None,
        bytes: Optional[int] = None,
        timeout_ms: Optional[int] = None,
    ) -> dict[str, Any]:
        """Follows one probe, as ``violin trace --json``."""
        return self._call("trace", sender, to, _options(ipv6=ipv6, tcp=tcp, bytes=bytes, timeoutMs=timeout_ms))

    def events(self) -> list[dict[str, Any]]:
        """Returns its stored events from all hosts, sorted by time."""
        return self._call("events")

    def failures(self) -> list[dict[str, Any]]:
        """Returns the failed programs and machines among its events, as ``at``, ``machine`` and ``reason``."""
        return self._call("failures")

    def logs(self, machine: Optional[str] = None, *, tail: Optional[int] = None) -> list[dict[str, Any]]:
        """Returns the stored output of a machine, or of all machines, as ``at``, ``machine`` and ``text`` of each line."""
        return self._call("logs", machine, _options(tail=tail))

    def watch(self) -> Subscription:
        """Subscribes to its changes from now on, until it is deleted."""
        bridge = self.client._bridge
        return Subscription(bridge, bridge.start("watch", violin=self.name)[0])._owned_by(self._handles)

    def delete(self, *, volumes: bool = False) -> None:
        """Ends its programs and captures, and deletes the VIOLIN from all hosts. Named volumes stay without ``volumes``."""
        self._call("delete", {"volumes": volumes})
        self._handles.clear()

    def __enter__(self) -> Violin:
        return self

    def __exit__(self, *_: object) -> None:
        with ExitStack() as ending:
            ending.callback(self._delete_if_created)
            while self._handles:
                ending.callback(self._handles.pop()._call, "stop")

    def _delete_if_created(self) -> None:
        created = self.client._created
        try:
            # The name may belong to another VIOLIN by now.
            if created and self.show()["id"] in created:
                self.delete()
        except ViolinError as error:
            if error.code != "unknown-violin":
                raise

    def _call(self, method: str, *args: Any) -> Any:
        return self.client._bridge.call(method, violin=self.name, args=args)


@checked
def connect(dir: Optional[LocalPath] = None) -> Client:
    """Returns a client of the host with the folder ``dir``. Raises ViolinError if its daemon does not run."""
    client = Client(dir)
    client.api("about")
    return client


@checked
def violins() -> Any:
    """Returns a row for each VIOLIN: a pandas frame if pandas is installed, else a list."""
    return Client().violins()


def apply(name: str, yaml: str, timeout: float) -> Violin:
    """Applies the text of a topology file."""
    violin = Client().apply({"yaml": yaml, "file": "standard input"}, timeout)
    violin.name = name
    return violin


@checked
def run(
    scenario: LocalPath, output: LocalPath, *, allow_outside: bool = False, **variables: Union[str, int, float]
) -> Any:
    """Runs an experiment into the folder ``output``, which it replaces, and returns its values.

    For an experiment with ``matrix:`` or ``repeat:``, these are the rows of ``runs.csv``: a pandas frame if pandas is
    installed, else a list. For a single run, the result of ``violin run --json``. A failed step has no values; it
    causes a ``RuntimeWarning``, as does every other missing value. ``allow_outside`` lets the scenario use files outside
    its folder.
    """
    return _run(Client(), scenario, output, variables, allow_outside)


def _run(
    client: Client, scenario: LocalPath, output: LocalPath, variables: Mapping[str, Any], allow_outside: bool
) -> Any:
    # Another thread can change the current folder during the experiment.
    folder = os.path.abspath(output)
    options = {"output": folder, "force": True, "variables": {name: str(value) for name, value in variables.items()}}
    result = client._bridge.call("run", path=scenario, options={**options, "allowOutside": allow_outside})
    for failure in result["failed"]:
        where = f" in run {failure['run']}" if "run" in failure else ""
        warnings.warn(f"{failure['step']} failed{where}: {failure['reason']}", RuntimeWarning, stacklevel=3)
    for failure in result["failures"]:
        where = f" in run {failure['run']}" if "run" in failure else ""
        warnings.warn(f"{failure['reason']}{where}", RuntimeWarning, stacklevel=3)
    for warning in result.get("warnings", []):
        warnings.warn(warning, RuntimeWarning, stacklevel=3)
    if "runs" not in result:
        return {**result, "folder": os.fspath(output)}
    with (Path(folder) / "runs.csv").open(newline="", encoding="utf-8") as rows:
        return _frame([{key: _number(text) for key, text in row.items()} for row in csv.DictReader(rows)])


def _on_nic(entity: str, nic: Optional[str], change: Callable[[str], Any]) -> None:
    """Calls ``change`` with a vNIC in the form that the library takes."""
    if nic is not None:
        change(f"{entity}:{nic}")
    elif ":" in entity:
        change(entity)
    else:
        try:
            change(f"{entity}:eth0")
        except ViolinError as error:
            if error.code != "unknown-entity":
                raise
            change(entity)


def _source(topology: Any) -> Any:
    return topology.to_dict() if hasattr(topology, "to_dict") else topology


def _names(group: Group) -> list[str]:
    return [group] if isinstance(group, str) else list(group)


def _options(**options: Any) -> dict[str, Any]:
    """Returns the options that have a value."""
    return {name: value for name, value in options.items() if value is not None}


def _command(command: Command) -> Any:
    return command if isinstance(command, str) else list(command)


def _text(data: bytes) -> str:
    """Decodes output with the line ends of ``subprocess``."""
    return data.decode(errors="replace").replace("\r\n", "\n").replace("\r", "\n")


def _number(text: str) -> Union[str, int, float]:
    for convert in (int, float):
        try:
            return convert(text)
        except ValueError:
            continue
    # For spreadsheets, the file has an apostrophe before a text that looks like a formula.
    return re.sub(r"^'(?='*[=+\-@\t\r])", "", text)


def _frame(rows: list[dict[str, Any]]) -> Any:
    try:
        import pandas
    except ImportError:
        return rows
    return pandas.DataFrame(rows)
