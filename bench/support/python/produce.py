"""Adds jobs with the calls that both libraries have: produce.py MODULE TASK COUNT [wait]."""

import importlib
import json
import statistics
import sys
import time

module, name, count, *waits = sys.argv[1:]
task = getattr(importlib.import_module(module), name)
text = "x" * 200

seconds = []
for _ in range(int(count)):
    start = time.perf_counter()
    handle = task.delay(text)
    if waits:
        assert handle.get(timeout=60) == len(text)
    seconds.append(time.perf_counter() - start)

# The first fifth warms up the client and the server.
measured = seconds[len(seconds) // 5 :]
figures = {"perSecond": len(measured) / sum(measured), "ms": 1000 * statistics.median(measured)}
print(json.dumps(figures))
