"""Calls the ``violin`` command and reads its JSON."""

from __future__ import annotations

import csv
import json
import os
import re
import shlex
import subprocess
import warnings
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Sequence, Union


class ViolinError(Exception):
    """An error of ``violin``: what failed, and what to do."""


@dataclass(frozen=True)
class Completed:
    """The result of a program in an entity."""

    status: int
    stdout: str
    stderr: str


class Violin:
    """A running VIOLIN. In a ``with`` block, it is deleted at the end."""

    def __init__(self, name: str) -> None:
        self.name = name

    def exec(
        self, entity: str, command: Union[str, Sequence[str]], *, input: str = "", check: bool = True
    ) -> Completed:
        """Runs a shell line, or a program with its arguments. Raises ViolinError if it fails and ``check`` is set."""
        argv = ["sh", "-c", command] if isinstance(command, str) else list(command)
        done = _call(["exec", f"{self.name}/{entity}", "--", *argv], input)
        if check and done.returncode != 0:
            raise ViolinError(f"{command!r} in {entity} ended with status {done.returncode}: {done.stderr.strip()}")
        return Completed(done.returncode, done.stdout, done.stderr)

    def show(self) -> dict[str, Any]:
        """Returns the state of the VIOLIN, as ``violin show --json``."""
        return _json(["show", self.name])

    def entities(self) -> Any:
        """Returns a row for each entity: a pandas frame if pandas is installed, else a list."""
        words = ("name", "kind", "driver", "image", "host", "state", "reason")
        return _frame([{word: row[word] for word in words} for row in self.show()["entities"]])

    def link(self, entity: str, nic: str = "eth0", **settings: Union[str, int]) -> None:
        """Changes a link, such as ``link("a", delay="50ms", loss="1%")``."""
        flags = [word for name, value in settings.items() for word in (f"--{name}", str(value))]
        _checked(["link", "set", f"{self.name}/{entity}:{nic}", *flags])

    def delete(self) -> None:
        """Deletes the VIOLIN from all hosts."""
        _checked(["delete", self.name, "--yes"])

    def __enter__(self) -> Violin:
        return self

    def __exit__(self, *_: object) -> None:
        self.delete()


def violins() -> Any:
    """Returns a row for each VIOLIN: a pandas frame if pandas is installed, else a list."""
    return _frame(_json(["list"]))


def apply(name: str, yaml: str, timeout: float) -> Violin:
    """Applies a topology file."""
    _checked(["apply", "-", "--yes", "--timeout", f"{round(timeout * 1000)}ms"], yaml)
    return Violin(name)


def run(scenario: str, output: str, **variables: Union[str, int, float]) -> Any:
    """Runs an experiment into the folder ``output``, which it replaces, and returns its values.

    For an experiment with ``matrix:`` or ``repeat:``, these are the rows of ``runs.csv``: a pandas frame if pandas is
    installed, else a list. For a single run, the result of ``violin run --json``. A failed step has no values; it
    causes a ``RuntimeWarning``, as does every other missing value.
    """
    flags = [word for name, value in variables.items() for word in ("--set", f"{name}={value}")]
    result = _json(["run", scenario, "--output", output, "--force", *flags], statuses=(0, 1))
    for failure in result["failed"]:
        where = f" in run {failure['run']}" if "run" in failure else ""
        warnings.warn(f"{failure['step']} failed{where}: {failure['reason']}", RuntimeWarning, stacklevel=2)
    for warning in result.get("warnings", []):
        warnings.warn(warning, RuntimeWarning, stacklevel=2)
    values = Path(output) / "runs.csv"
    if "runs" not in result:
        return result
    with values.open(newline="", encoding="utf-8") as rows:
        return _frame([{key: _number(text) for key, text in row.items()} for row in csv.DictReader(rows)])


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


def _json(args: Sequence[str], statuses: tuple[int, ...] = (0,)) -> Any:
    return json.loads(_checked([*args, "--json"], statuses=statuses))


def _checked(args: Sequence[str], input: str = "", statuses: tuple[int, ...] = (0,)) -> str:
    done = _call(args, input)
    # A failed experiment has status 1, too, but prints its result.
    if done.returncode not in statuses or (done.returncode != 0 and done.stdout == ""):
        lines = done.stderr.strip().splitlines() or [f"status {done.returncode}"]
        raise ViolinError(lines[-1].removeprefix("violin: "))
    return done.stdout


def _call(args: Sequence[str], input: str) -> subprocess.CompletedProcess[str]:
    program = shlex.split(os.environ.get("VIOLIN", "violin"))
    return subprocess.run([*program, *args], input=input, capture_output=True, text=True, check=False)
