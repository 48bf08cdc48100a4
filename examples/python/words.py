"""Counts words through the queue that words.mjs uses too. It either works, or adds a job and prints its result."""

import json
import signal
import sys
import threading
import uuid
from datetime import datetime, timezone

from job_queue import JobQueue


def count_words(data, aborted):
    aborted.wait(data.get("seconds", 0))  # This stands for slow work.
    return {"words": len(data["text"].split()), "day": data["at"][:10], "by": "python"}


if (sys.argv[2:3], len(sys.argv)) not in ((["work"], 3), (["add"], 4)) or not sys.argv[1].isdigit():
    sys.exit("usage: python3 examples/python/words.py PORT work | PORT add TEXT")

queue = JobQueue("words", host="127.0.0.1", port=int(sys.argv[1]))
if sys.argv[2] == "work":
    stopping = threading.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: stopping.set())
    queue.work(count_words, stopping)
else:
    job_id = str(uuid.uuid4())
    queue.add(job_id, {"text": sys.argv[3], "at": datetime.now(timezone.utc).isoformat()}, name="count", tenant="acme")
    print(json.dumps(queue.result(job_id)))
