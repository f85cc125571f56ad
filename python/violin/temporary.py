"""A host for tests, which needs no daemon, root or settings."""

from __future__ import annotations

from typing import Any, Mapping, Optional

from .arguments import checked
from .bridge import Bridge, close_bridge, own_bridge
from .client import Client


@checked
class TemporaryHost(Client):
    """The client of a temporary host. The end of a ``with`` block removes the host, as does the end of Python."""

    def __init__(self, settings: Optional[Mapping[str, Any]] = None) -> None:
        self._own_bridge = own_bridge()
        try:
            self._handle, dir = self._own_bridge.start("temporaryHost", options={"settings": dict(settings or {})})
        except BaseException:
            close_bridge(self._own_bridge)
            raise
        self._is_closed = False
        super().__init__(dir)

    @property
    def _bridge(self) -> Bridge:
        return self._own_bridge

    def close(self) -> None:
        """Removes the host with its VIOLINs."""
        if self._is_closed:
            return
        self._is_closed = True
        try:
            self._own_bridge.call("close", handle=self._handle)
        finally:
            close_bridge(self._own_bridge)

    def __enter__(self) -> TemporaryHost:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


@checked
def temporary_host(settings: Optional[Mapping[str, Any]] = None) -> TemporaryHost:
    """Starts a new host, and returns its client. It publishes ports on free ones of 127.0.0.1: see ``Violin.port``."""
    return TemporaryHost(settings)
