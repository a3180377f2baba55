"""lateness.py: sleeps a millisecond at a time until it is told to end, and prints how late it woke, as JSON in microseconds."""
import json
import signal
import time

ended = []
signal.signal(signal.SIGTERM, lambda *_: ended.append(True))
late = []
while not ended:
    due = time.monotonic() + 0.001
    time.sleep(0.001)
    # Whatever was due during a long pause was late too, as the requests of a load with a rate are.
    late += range(max(0, int((time.monotonic() - due) * 1e6)), -1, -1000)
late.sort()
shares = {"p50": 0.5, "p99": 0.99, "p99.9": 0.999, "max": 1}
print(json.dumps({name: late[int((len(late) - 1) * share)] for name, share in shares.items()}, separators=(",", ":")))
