"""Starts a Compose project with the Python package, runs a command in it, and deletes it. Prints the seconds of each step."""

import json
import sys
import time

from violin import connect

folder, project = sys.argv[1:]
seconds = {}


def measure(name, work):
    began = time.perf_counter()
    result = work()
    seconds[name] = time.perf_counter() - began
    return result


host = connect(folder)
host.violins()
net = measure("up", lambda: host.apply(project))
measure("unchanged", lambda: host.apply(project))
measure("exec", lambda: net.exec("s1", ["true"]))
measure("down", net.delete)
print(json.dumps(seconds))
