# Takes one of kazoo's locks again and again. shared-paths.test.ts runs it, and contenders.ts explains the commands.
import sys

from kazoo.client import KazooClient
from kazoo.exceptions import LockTimeout
from kazoo.recipe.lock import Lock, ReadLock, WriteLock

client = KazooClient(sys.argv[1], timeout=60)
client.start(60)
# The class, the labels that it must wait for, and Curator's label for the same kind of contender.
RECIPES = {
    "lock": (Lock, ["-lock-"], "-lock-"),
    "read": (ReadLock, ["__WRIT__"], "__READ__"),
    "write": (WriteLock, ["__READ__", "__WRIT__"], "__WRIT__"),
    "lead": (Lock, ["-latch-"], "-latch-"),
}

for line in sys.stdin:
    kind, path, *options = line.split()
    recipe, patterns, label = RECIPES[kind]
    if "renamed" in options:
        recipe = type("Renamed", (recipe,), {"_NODE_NAME": label})
    lock = recipe(client, path, extra_lock_patterns=[] if "unaware" in options else patterns)
    while not lock.is_acquired:
        try:
            # A reader of kazoo 2.8 also waits for later writers, which wait for it.
            lock.acquire(timeout=0.5 if kind == "read" else None)
        except LockTimeout:
            pass
    print("held", flush=True)
    sys.stdin.readline()
    lock.release()
    print("released", flush=True)
