# A worker on plain redis-py: python3 examples/python/worker.py PORT
# It sets MAXLEN 0, which permanently deletes a job once every existing group of `mails` has acknowledged it.
#
# Put your work in `handle`, and make it safe to run twice. An exception fails the attempt. While a job runs, the
# `extend` thread restarts its timeout every second. If the job times out or is cancelled, `extend` sets the event
# `aborted`, and `handle` should stop. Jobs that wait in a batch are not extended, so raise COUNT only if a whole batch
# finishes within ACKWAIT.

import json, os, signal, socket, sys, threading, time
import redis

KEY, GROUP = "mails", "senders"
r = redis.Redis(port=int(sys.argv[1]), decode_responses=True)
r.set_response_callback("XREADGROUP", lambda reply, **_: reply)  # redis-py's parser would drop `attempt` and `flags`
name = f"{socket.gethostname()}-{os.getpid()}"
try:
    r.xgroup_create(KEY, GROUP, 0, mkstream=True)
except redis.ResponseError as error:
    if "BUSYGROUP" not in str(error):
        raise
r.execute_command("XCFGSET", KEY, "GROUP", GROUP, "ACKWAIT", 30000, "MAXDELIVER", 3,
                  "BACKOFF", 100, 60000, "DEADLETTER", "mails:dead", "CONSUMERTTL", 600000)
r.execute_command("XCFGSET", KEY, "MAXLEN", 0)

def handle(fields, aborted):
    mail = json.loads(fields["json"])
    if aborted.wait(mail.get("seconds", 0)):  # simulates slow work
        return print("aborted", mail["to"], flush=True)
    print("sent to", mail["to"], flush=True)

def extend(id, attempt, done, aborted):
    while not done.wait(1):
        try:
            if r.execute_command("XEXTEND", KEY, GROUP, name, "IDS", 1, id, "DELIVERY", attempt) != [1]:
                return aborted.set()  # the job has timed out or was cancelled
        except (redis.ConnectionError, redis.TimeoutError):
            pass

def run(id, words, attempt, flags):
    fields, done, aborted = dict(zip(words[::2], words[1::2])), threading.Event(), threading.Event()
    threading.Thread(target=extend, args=(id, attempt, done, aborted), daemon=True).start()
    try:
        handle(fields, aborted)
        command = ("XACK", KEY, GROUP, id)
    except Exception as error:
        print("failed:", repr(error), flush=True)
        command = ("XNACK", KEY, GROUP, "FAIL", "IDS", 1, id, "OWNER", name, "DELIVERY", attempt, "REASON", repr(error))
    done.set()
    if not aborted.is_set():
        r.execute_command(*command)

stopping = []
for number in (signal.SIGTERM, signal.SIGINT):
    signal.signal(number, lambda *_: stopping.append(True))

while not stopping:
    try:
        reply = r.execute_command("XREADGROUP", "GROUP", GROUP, name, "COUNT", 1, "BLOCK", 1000, "WITHDELIVERY", "STREAMS", KEY, ">")
        for entry in dict(reply or {}).get(KEY, []):
            run(*entry)
    except (redis.ConnectionError, redis.TimeoutError):
        time.sleep(1)  # the server retries unacknowledged jobs
