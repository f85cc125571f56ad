"""Virtual internetworks in Python: describe a topology, apply it, run programs in it, and read results.

The package starts one ``violin bridge`` process for all calls. ``$VIOLIN`` names another program than ``violin``, and
``$VIOLIN_DIR`` the folder of the host.
"""

from .bridge import ViolinError
from .client import Client, Completed, InjectedFault, Violin, connect, run, violins
from .handles import Capture, Process, Subscription
from .temporary import TemporaryHost, temporary_host
from .topology import Entity, Topology

__all__ = [
    "Capture",
    "Client",
    "Completed",
    "Entity",
    "InjectedFault",
    "Process",
    "Subscription",
    "TemporaryHost",
    "Topology",
    "Violin",
    "ViolinError",
    "connect",
    "run",
    "temporary_host",
    "violins",
]
