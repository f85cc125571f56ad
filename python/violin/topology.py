"""Topologies as objects, with the words of the topology file."""

from __future__ import annotations

import json
from typing import Any

from .arguments import checked
from .client import Violin, apply


@checked
class Entity:
    """A host or router of a topology."""

    def __init__(self, name: str, settings: dict[str, Any]) -> None:
        self.name = name
        self.settings = settings

    def connect(self, lan: str, **settings: Any) -> Entity:
        """Adds a vNIC on a vLAN, such as ``connect("lan1", ip="10.0.0.1", link={"delay": "20ms"})``."""
        self.settings.setdefault("nics", []).append({"lan": lan, **settings})
        return self


@checked
class Topology:
    """A topology. Keyword arguments are words of the topology file (docs/reference/topology.md)."""

    def __init__(self, name: str, **settings: Any) -> None:
        self.name = name
        self.settings = settings
        self.lans: dict[str, dict[str, Any]] = {}
        self.hosts: dict[str, Entity] = {}
        self.routers: dict[str, Entity] = {}

    def lan(self, name: str, **settings: Any) -> str:
        """Adds a vLAN, such as ``lan("lan1", subnet="10.0.0.0/24")``, and returns its name."""
        self.lans[name] = settings
        return name

    def host(self, name: str, *lans: str, **settings: Any) -> Entity:
        """Adds a host with a vNIC on each of ``lans``."""
        return self._add(self.hosts, name, lans, settings)

    def router(self, name: str, *lans: str, **settings: Any) -> Entity:
        """Adds a router with a vNIC on each of ``lans``."""
        return self._add(self.routers, name, lans, settings)

    def to_dict(self) -> dict[str, Any]:
        """Returns the content of the topology file."""
        sections = {"hosts": self.hosts, "routers": self.routers}
        return {
            "name": self.name,
            **self.settings,
            "lans": {**self.settings.get("lans", {}), **self.lans},
            **{
                section: {**self.settings.get(section, {}), **{name: one.settings for name, one in entities.items()}}
                for section, entities in sections.items()
                if entities
            },
        }

    def apply(self, timeout: float = 120) -> Violin:
        """Creates or changes the VIOLIN, and waits until it runs. Paths of files are relative to the current folder."""
        # JSON is valid YAML.
        return apply(self.name, json.dumps(self.to_dict()), timeout)

    @staticmethod
    def _add(section: dict[str, Entity], name: str, lans: tuple[str, ...], settings: dict[str, Any]) -> Entity:
        entity = section[name] = Entity(name, dict(settings))
        for lan in lans:
            entity.connect(lan)
        return entity
