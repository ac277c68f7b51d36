"""Faults of the disk and of the clock."""
import os
import subprocess
import time

import disk
from api import NoAnswer, Unsent
from faults import fault
from world import Failed, faketime_library

DAMAGED = ("orrupt", "MANIFEST", "damage", "checksum", "refuse", "missing", "entry", "data directory", "log")
DISK_FAILED = ("disk has failed", "write to", "No space", "I/O error", "IO error", "data directory")


# --- full ---


@fault("disk full", "volume")
def disk_full(x):
    node = x.world.leader() if x.rng.random() < 0.5 else x.any_node()
    since = node.log_size()
    x.mark()
    node.volume.fill()
    time.sleep(x.seconds(1, 8))
    node.volume.drain()
    after_disk(x, node, since)


@fault("disk full, start", "volume")
def disk_full_start(x):
    """It is started when there is no room even for a new log."""
    node = x.any_node()
    x.kill(node)
    node.volume.fill()
    since = node.log_size()
    x.run(node)
    time.sleep(x.seconds(1, 4))
    node.volume.drain()
    after_disk(x, node, since)


@fault("disk full, all", "volume")
def disk_full_all(x):
    since = [n.log_size() for n in x.world.nodes]
    x.mark()
    for n in x.world.nodes:
        n.volume.fill()
    time.sleep(x.seconds(1, 8))
    for n in x.world.nodes:
        n.volume.drain()
    for n, s in zip(x.world.nodes, since):
        after_disk(x, n, s)


@fault("disk nearly full", "volume")
def disk_low(x):
    """It refuses new work before there is no room to settle the old, the others go on, and it recovers by itself."""
    node = x.world.leader() if x.rng.random() < 0.5 else x.any_node()
    other = x.rng.choice(x.others(node))
    x.mark()
    node.volume.fill(leave=24 * disk.MIB)

    def put(at):
        status, answer = x.world.client.admin(at, "PUT", "orgs/low", {})
        return status, (answer or {}).get("error", {}).get("code")

    x.world.until("it refuses writes", lambda: put(node) == (503, "disk_low"))
    x.world.until("the others take writes", lambda: put(other)[0] in (200, 201))
    time.sleep(x.seconds(0.5, 4))
    if not node.is_up:
        raise Failed(f"{node.name} ended: {x.world.last_words(node)}")
    node.volume.drain()
    x.world.until("it takes writes again", lambda: put(node)[0] in (200, 201))
    x.result = "refused, recovered"


def after_disk(x, node, since):
    """It went on, or it stopped and said why; then it is started again."""
    if node.is_up:
        x.result = x.result or "went on"
        return
    x.result = "stopped"
    x.crashes += 1
    said = x.world.last_words(node, since)
    x.check_reason(node, node.process.returncode, said, DISK_FAILED)
    x.notes.append(said[:120])
    x.run(node)


# --- errors ---


def inject(x, calls, paths=()):
    """The kernel answers EIO to @calls of one node; after the first one it must stop by itself."""
    node = x.world.leader() if x.rng.random() < 0.5 else x.any_node()
    since = node.log_size()
    x.mark()
    only = [a for p in paths for a in ("-P", p)]
    tracer = subprocess.Popen(["strace", "-f", "-qq", "-o", "/dev/null", "-p", str(node.process.pid), *only,
                               "-e", f"trace={calls}", "-e", f"inject={calls}:error=EIO"], stderr=subprocess.DEVNULL)
    try:
        x.notes.append(x.must_exit(node, since, DISK_FAILED, 15)[:120])
        x.result = "stopped"
    finally:
        tracer.terminate()
        tracer.wait()
    time.sleep(x.seconds(0.1, 2))
    x.run(node)


@fault("EIO from sync", "strace")
def eio_sync(x):
    inject(x, "fsync,fdatasync")


@fault("EIO from write", "strace")
def eio_write(x):
    """To the write-ahead logs of all nodes: only one of them is traced."""
    inject(x, "write,pwrite64,pwritev", [f for n in x.world.nodes for f in disk.files_of(n.data, "wal")])


# --- power ---


def cut_power(x, nodes):
    x.mark()
    for n in nodes:
        n.volume.cut_power()
    time.sleep(x.rng.uniform(0, 0.05))  # A moment in which it may try to go on.
    for n in nodes:
        x.crashes += 1
        x.world.kill(n)
    for n in nodes:
        n.volume.unmount()
        n.volume.mount()
    time.sleep(x.seconds(0.05, 2))
    x.run(*nodes)


@fault("power cut, any", "volume")
def power_any(x):
    cut_power(x, [x.any_node()])


@fault("power cut, leader", "volume")
def power_leader(x):
    cut_power(x, [x.world.leader()])


@fault("power cut, all", "volume")
def power_all(x):
    cut_power(x, x.world.nodes)


# --- damage ---


def stop_all_but_late(x):
    """All stopped, so that one of them lacks the newest entries: (late, two that have them). What the
    two have acknowledged since is on no third disk."""
    late, *rest = x.rng.sample(x.world.nodes, 3)
    x.kill(late)
    time.sleep(x.seconds(0.5, 2))
    x.kill(*rest)
    return late, rest


def harm(x, node, how, kind):
    """A log that was just begun is empty: the manifest never is."""
    path = disk.choose(node.data, kind, x.rng) or disk.choose(node.data, "manifest", x.rng)
    x.notes.append(f"{node.name}: {disk.DAMAGE[how](path, x.rng)}")


def await_tables(x):
    """Under the preset `test` tables are written after a few hundred entries; under `lan` a log must grow to
    many megabytes first, and the damage goes to another file instead."""
    if x.world.preset == "test":
        x.world.until("each node has a table", lambda: all(disk.files_of(n.data, "sst") for n in x.world.nodes))


def refusal(x, node, since, seconds):
    """What @node said when it refused to start; None when it is up and ready, or goes on waiting."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        if not node.is_up:
            said = x.world.last_words(node, since)
            x.check_reason(node, node.process.returncode, said, DAMAGED)
            return said
        try:
            if x.world.is_ready(node):
                return None
        except (Unsent, NoAnswer, RuntimeError):
            pass
        time.sleep(0.05)
    return None


def damage_one(x, how, kind):
    """The damaged node and the late one meet without the third: were the damaged one to vote with less
    than it acknowledged, the newest entries would be lost for good."""
    await_tables(x)
    late, (victim, third) = stop_all_but_late(x)
    disk.copy(victim.data)
    harm(x, victim, how, kind)
    since = victim.log_size()
    x.run(victim, late)
    said = refusal(x, victim, since, 6)
    x.run(third)
    x.result = "refused" if said else "harmless"
    x.is_tainted = not said
    if said:
        x.notes.append(said[:160])
        come_back(x, victim)
        return
    time.sleep(1)
    if not victim.is_up:  # It found out later.
        x.result = "stopped"
        said = x.world.last_words(victim, since)
        x.check_reason(victim, victim.process.returncode, said, DAMAGED)
        x.notes.append(said[:160])
        come_back(x, victim)


def come_back(x, victim):
    """Once the two others have all that was acknowledged: with the disk from before the damage, with none as
    a joiner of the same name, or with the damaged one and --rejoin, as its refusal says."""
    others = x.others(victim)

    def agree():
        told = [x.world.status(n) for n in others]
        return told[0]["applied_index"] >= told[1]["commit_index"] and told[1]["leader"] in [n.name for n in others] \
            and told[1]["applied_index"] >= told[0]["commit_index"] and told[0]["leader"] == told[1]["leader"]

    x.world.until("the two others agree", agree)
    way = x.rng.choice(("old disk", "joined anew", "rejoined"))
    if way == "old disk":
        disk.put_back(victim.data)
        x.run(victim)
        return
    x.is_disk_lost = True
    x.result += f", {way}"
    x.world.configure(victim, others)
    if way == "joined anew":
        disk.wipe(victim.data)
        x.run(victim)
    else:
        disk.forget_copy(victim.data)
        x.world.run(victim, args=["--rejoin"])
    x.world.until("the joiner votes", lambda: [m["role"] for m in x.world.status(x.world.leader())["members"]
                                               if m["name"] == victim.name] == ["voter"])


def damage_two(x, how, kind):
    """A majority is damaged, each in another place: what cannot be trusted must not serve."""
    await_tables(x)
    time.sleep(x.seconds(0.3, 1))  # Something new is in the logs.
    x.kill(*x.world.nodes)
    victims = x.rng.sample(x.world.nodes, 2)
    for v in victims:
        disk.copy(v.data)
        harm(x, v, how, kind)
    since = {v.name: v.log_size() for v in victims}
    x.run(*x.world.nodes)
    said = [refusal(x, v, since[v.name], 6) for v in victims]
    refused = [v for v, s in zip(victims, said) if s]
    x.result = f"{len(refused)} refused"
    x.is_tainted = len(refused) < 2
    x.notes += [s[:120] for s in said if s]
    if len(refused) == 2:
        no_quorum(x, next(n for n in x.world.nodes if n not in victims))
        for n in x.world.nodes:  # Nothing has been acknowledged since: all disks go back together.
            x.kill(n)
        for v in victims:
            disk.put_back(v.data)
        x.run(*x.world.nodes)
    elif refused:
        come_back(x, refused[0])


def no_quorum(x, node):
    """The one that is left promises nothing: no linearizable read, no write."""
    x.world.until("the node that is left listens", lambda: x.world.status(node))
    for method, path in (("GET", "orgs/none"), ("PUT", "orgs/none")):
        try:
            status, _ = x.world.client.admin(node, method, path, None if method == "GET" else {}, seconds=3)
        except (NoAnswer, Unsent):
            continue
        if status not in (503, 504):
            raise Failed(f"{node.name} answered {status} to {method} without a quorum")


def enlist_damage():
    for kind in disk.KINDS:
        for how in disk.DAMAGE:
            if kind in ("current", "options") and how == "misdirect":
                continue  # They are smaller than a block.
            def one(x, how=how, kind=kind):
                damage_one(x, how, kind)
            fault(f"{how} {kind}")(one)
    for how in disk.DAMAGE:
        def two(x, how=how):
            damage_two(x, how, x.rng.choice(["wal", "sst", "manifest"]))
        fault(f"{how} majority")(two)


enlist_damage()


# --- the clock ---


def jump(x, offset):
    """One node lives with a clock that can be moved; then it is moved, and later right again."""
    node = x.any_node()
    path = os.path.join(node.folder, "clock")
    set_clock(path, "+0")
    x.kill(node)
    x.world.run(node, env={"LD_PRELOAD": faketime_library(), "FAKETIME_TIMESTAMP_FILE": path, "FAKETIME_NO_CACHE": "1",
                           "FAKETIME_DONT_FAKE_MONOTONIC": "1", "FAKETIME_DONT_RESET": "1"})
    x.world.until("the node with a movable clock is ready", lambda: x.world.is_ready(node))
    for _ in range(3):  # Most useful on the leader.
        leader = x.world.leader()
        if leader is node or x.rng.random() < 0.4:
            break
        x.kill(leader)
        x.run(leader)
        x.world.until("the old leader is ready again", lambda n=leader: x.world.is_ready(n))
    x.result = "leader" if x.world.leader() is node else "follower"
    ends = window_ends(x)
    set_clock(path, offset)
    time.sleep(x.seconds(1, 5))
    during = window_ends(x)
    set_clock(path, "+0")
    if not ends <= during <= max(ends, time.strftime("%Y-%m-%dT%H:%M", time.gmtime(time.time() + 86400))):
        raise Failed(f"the day of a budget that ended {ends} ends {during} by a clock that jumped")
    time.sleep(x.seconds(0.5, 3))
    x.kill(node)
    x.run(node)


def window_ends(x):
    """When the window of a daily budget ends, by the ledger."""
    node = x.world.leader()
    path = f"budgets/day{x.load.number}"
    spec = {"match": {"team": f"t{x.load.number}"}, "unit": "requests", "limit": 100000, "window": {"every": "day"},
            "mode": "hard"}
    x.world.until("a daily budget is there", lambda: x.world.client.must(node, "PUT", path, spec))
    return x.world.until("a daily budget tells its window", lambda: x.world.client.must(
        x.world.leader(), "GET", f"{path}/status"))["resets_at"]


def set_clock(path, text):
    with open(path + ".new", "w", encoding="utf-8") as f:
        f.write(text + "\n")
    os.rename(path + ".new", path)


def enlist_clock():
    for name, offset in (("hour", 3600), ("day", 86400)):
        for word, sign in (("on", "+"), ("back", "-")):
            def one(x, text=f"{sign}{offset}"):
                jump(x, text)
            fault(f"clock {word} a {name}", "faketime")(one)


enlist_clock()
