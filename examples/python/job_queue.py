"""A producer and a worker on redis-py, for a queue that Node.js opens as a JobQueue with `encoding: 'json'`."""

import json
import sys
import threading
import traceback
import uuid

import redis

OUTAGES = (redis.ConnectionError, redis.TimeoutError)
RESULT_BYTES_MAX = 65536


def as_dict(reply):
    """A map arrives as a flat list in RESP2."""
    return dict(zip(reply[::2], reply[1::2])) if isinstance(reply, list) else reply


class JobQueue:
    def __init__(self, key, **connection):
        client = redis.Redis(decode_responses=True, socket_timeout=10, **connection)
        # redis-py's own parser would drop the number of the attempt.
        client.set_response_callback("XREADGROUP", lambda reply, **_: reply)
        self.key, self.send = key, client.execute_command
        self._set_up()

    def _set_up(self):
        self.group = as_dict(self.send("XCFGSET", self.key, "QUEUE"))["group"]

    def _call(self, *command):
        try:
            return self.send(*command)
        except redis.ResponseError as error:
            if not str(error).startswith(("NOGROUP", "NOJOBS", "UNBLOCKED")):
                raise
        # The queue or its group was deleted.
        self._set_up()
        return self.send(*command)

    def add(self, job_id, data, delay_ms=0, **fields):
        """Returns whether the job is new. The fields may be name, tenant, priority and orderKey."""
        fields.update(job=job_id, data=json.dumps(data, allow_nan=False))
        return self._call("XJOBADD", self.key, delay_ms, *(word for pair in fields.items() for word in pair)) == 1

    def result(self, job_id):
        """Waits until the job has ended."""
        while job := as_dict(self._call("XJOBWAIT", self.key, job_id, 5000)):
            if "result-lost" in job:
                raise RuntimeError(f"job {job_id} is done, but its result is lost")
            if job["state"] == "done":
                return json.loads(job.get("result", "null"))
            if job["state"] in ("dead", "cancelled"):
                raise RuntimeError(f"job {job_id} is {job['state']}: {job.get('error', 'no error')}")
        raise KeyError(job_id)

    def work(self, handler, stopping):
        """Calls handler(data, aborted) for one job at a time, until the event `stopping` is set."""
        consumer = f"python-{uuid.uuid4()}"
        while not stopping.is_set():
            try:
                reply = self._call("XREADGROUP", "GROUP", self.group, consumer, "COUNT", 1, "BLOCK", 1000,
                                   "WITHDELIVERY", "STREAMS", self.key, ">")
                for entry, fields, attempt, _flags in dict(reply or {}).get(self.key, []):
                    self._run(handler, as_dict(fields), consumer, entry, attempt)
            except OUTAGES as error:
                # The server delivers an unanswered job again.
                print(error, file=sys.stderr)
                stopping.wait(1)

    def _run(self, handler, fields, consumer, entry, attempt):
        ended, aborted = threading.Event(), threading.Event()
        threading.Thread(target=self._extend, args=(consumer, entry, attempt, ended, aborted), daemon=True).start()
        try:
            result = json.dumps(handler(json.loads(fields["data"]), aborted), allow_nan=False)
            if len(result) > RESULT_BYTES_MAX:
                raise ValueError(f"a result has at most {RESULT_BYTES_MAX} bytes")
            answer = ("XJOBDONE", self.key, self.group, entry, result, "")
        except Exception as error:
            stack = traceback.format_exc().encode(errors="replace")
            answer = ("XNACK", self.key, self.group, "FAIL", "IDS", 1, entry, "OWNER", consumer, "DELIVERY", attempt,
                      "REASON", repr(error), "STACK", stack)
        ended.set()
        if aborted.is_set():
            answer = ("XNACK", self.key, self.group, "SILENT", "IDS", 1, entry, "OWNER", consumer, "DELIVERY", attempt)
        self._call(*answer)

    def _extend(self, consumer, entry, attempt, ended, aborted):
        """Keeps the job from timing out, and sets `aborted` once it is cancelled or lost."""
        while not ended.wait(1) and not aborted.is_set():
            try:
                if self._call("XEXTEND", self.key, self.group, consumer, "IDS", 1, entry, "DELIVERY", attempt) != [1]:
                    aborted.set()
            except OUTAGES as error:
                print(error, file=sys.stderr)
