"""Names the nearest known option in the error for an unknown one, as Python does only from 3.13 on."""

from __future__ import annotations

import difflib
import functools
import inspect
from typing import Any, Callable, TypeVar

Checked = TypeVar("Checked", bound=Callable[..., Any])


def checked(target: Checked) -> Checked:
    """Makes a function, or the constructor and all public methods of a class, raise TypeError for an unknown option."""
    if inspect.isclass(target):
        for name, member in list(vars(target).items()):
            if inspect.isfunction(member) and (name == "__init__" or not name.startswith("_")):
                setattr(target, name, checked(member))
        return target
    parameters = inspect.signature(target).parameters
    # Such keywords are the words of a topology, a link or a request, whose parsers reject unknown ones.
    if any(one.kind is one.VAR_KEYWORD for one in parameters.values()):
        return target
    known = [name for name in parameters if name != "self"]

    @functools.wraps(target)
    def call(*args: Any, **options: Any) -> Any:
        for name in options:
            if name not in known:
                raise TypeError(f'{target.__qualname__}() has no option "{name}"; {_remedy(name, known)}')
        return target(*args, **options)

    return call  # type: ignore[return-value]


def _remedy(name: str, known: list[str]) -> str:
    for meant in difflib.get_close_matches(name, known, 1):
        return f"did you mean `{meant}`?"
    return f"use one of {', '.join(known)}" if known else "remove it"
