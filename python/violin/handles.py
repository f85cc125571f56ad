"""Programs, captures and streams that continue after the call that started them."""

from __future__ import annotations

import base64
from queue import SimpleQueue
from typing import Any, Iterator, Optional, TypeVar, Union

from .arguments import checked
from .bridge import Bridge, ViolinError

Self = TypeVar("Self", bound="Handle")


@checked
class Handle:
    """Something that runs in the bridge. In a ``with`` block, it is closed at the end."""

    def __init__(self, bridge: Bridge, id: int) -> None:
        self._bridge = bridge
        self._id = id
        self._siblings: set[Handle] = set()

    def close(self) -> None:
        """Ends it, and discards what was not read."""
        self._siblings.discard(self)
        self._call("close")

    def __enter__(self: Self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _owned_by(self: Self, handles: set[Handle]) -> Self:
        """Stays in the set of its owner until it is closed."""
        self._siblings = handles
        handles.add(self)
        return self

    def _call(self, call: str, **args: Any) -> Any:
        return self._bridge.call(call, handle=self._id, **args)


@checked
class Process(Handle):
    """A program that runs in a machine. Iteration returns the lines of its standard output."""

    def __init__(self, bridge: Bridge, id: int, pid: int) -> None:
        super().__init__(bridge, id)
        self.pid = pid

    def write(self, data: Union[str, bytes]) -> None:
        """Writes to its standard input."""
        self._call("write", data=encode(data))

    def close_input(self) -> None:
        """Ends its standard input."""
        self._call("end")

    def read(self, stream: str = "stdout") -> bytes:
        """Returns the next bytes of ``stdout`` or ``stderr``, after waiting for some; empty: the stream has ended."""
        return base64.b64decode(self._call("read", stream=stream) or "")

    def read_line(self, stream: str = "stdout") -> Optional[str]:
        """Returns the next line without its end; None: the stream has ended."""
        return self._call("readLine", stream=stream)

    def wait_for_line(self, text: str, timeout: float = 60) -> str:
        """Reads standard output up to the next line that contains ``text``, and returns that line."""
        return self._call("waitForLine", text=text, options=timeout_option(timeout))

    def wait(self) -> int:
        """Returns the exit status. After ``stop``, it is 129."""
        return self._call("wait")

    def kill(self, signal: str = "SIGTERM") -> None:
        """Sends a signal to the process."""
        self._call("kill", signal=getattr(signal, "name", signal))

    def stop(self) -> None:
        """Ends the program and its children with SIGHUP, after 2 s with SIGKILL. Its output can still be read."""
        self._call("stop")

    def __iter__(self) -> Iterator[str]:
        return iter(self.read_line, None)


@checked
class Capture(Handle):
    """A running capture."""

    def stop(self) -> dict[str, Any]:
        """Returns ``frames``, ``dropped`` and ``failedHosts`` when the file is on the disk."""
        self._call("stop")
        return self._call("wait")


@checked
class Subscription(Handle):
    """An iterator over rows that arrive over time."""

    _has_ended = False

    def close(self) -> None:
        self._has_ended = True
        super().close()

    def __iter__(self) -> Subscription:
        return self

    def __next__(self) -> dict[str, Any]:
        row = {"done": True} if self._has_ended else self._call("next")
        if row.get("done"):
            self.close()
            raise StopIteration
        return row["value"]


def run_to_end(bridge: Bridge, **args: Any) -> tuple[Union[int, ViolinError], bytes, bytes]:
    """Runs a program. Returns its status or the failure of its session, its standard output, and its standard error."""
    id, _ = bridge.start("exec", **args)
    try:
        output: dict[str, list[bytes]] = {"stdout": [], "stderr": []}
        answers: SimpleQueue[tuple[int, Any]] = SimpleQueue()
        # Reads both streams at once, because a full one pauses the program.
        reads = {bridge.send(answers, "read", handle=id, stream=stream): stream for stream in output}
        while reads:
            read, data = answers.get()
            if isinstance(data, ViolinError):
                raise data
            stream = reads.pop(read)
            if data is not None:
                output[stream].append(base64.b64decode(data))
                reads[bridge.send(answers, "read", handle=id, stream=stream)] = stream
        bridge.send(answers, "wait", handle=id)
        return answers.get()[1], b"".join(output["stdout"]), b"".join(output["stderr"])
    finally:
        bridge.release(id)


def encode(data: Union[str, bytes]) -> str:
    return base64.b64encode(data.encode() if isinstance(data, str) else data).decode()


def timeout_option(seconds: Optional[float]) -> dict[str, int]:
    return {} if seconds is None else {"timeoutMs": round(seconds * 1000)}
