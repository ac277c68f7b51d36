#!/usr/bin/env python3
"""Real-process chaos: three servers, a gateway, clients, a provider that bills, and faults; then what must hold.

    script/chaos [--minutes M | --each N] [--only FAULT]... [--seed N] [--dir DIR] [--list]

    --minutes M   go on for M minutes, all faults in turn (10)
    --each N      each fault N times instead
    --only FAULT  only this fault; may repeat; `--only disk` takes all whose name holds "disk"
    --seed N      chooses victims, durations and what clients ask; timing stays the machine's own
    --dir DIR     keep everything below DIR, which must not exist; otherwise only failures are kept
    --short       no fault lasts over 2.5 s
    --preset P    raft preset of the nodes (lan); `test` takes a snapshot every 500 entries and writes tables early
    --fs FS       file system of the nodes' disks, ext4 or xfs (ext4)
    --previous P  a quorated of the previous release, for the upgrade and the rollback
    --json FILE   the report, also as JSON (DIR/report.json)
    --list        the names of the faults, and which this machine can do

After each round: all nodes are up, every acknowledged write is there, the histories of all registers
are linearizable, the state hashes of all nodes at one entry are equal, the provider's bill was at all
times covered by what the ledger charged, and that was never over the limit. Every acknowledged score,
dataset item and span is there with all its copies, and every node rejects the revoked keys. Customers pay
only for what they received, and are served without an operator. A provider's limits hold, and all its slots
can be used. After a partition without a crash, budgets and usage equal the bill. Exit code 1 when not.

With root, everything happens in namespaces of its own (mounts, network, processes), so that nothing is
left behind however it ends. Without, what needs them is skipped and says so.
"""
import argparse
import itertools
import json
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
sys.dont_write_bytecode = True

import disk
import faults_clock  # noqa: F401  (these modules enlist their faults)
import faults_copies  # noqa: F401
import faults_disk  # noqa: F401
import faults_money  # noqa: F401
import faults_progress  # noqa: F401
import faults_upgrade  # noqa: F401
import history
from api import NoAnswer, Unsent
from billing import Billing
from capacity import Capacity
from exact import Exact
from faults import FAULTS, STAGES, Round
from load import Load
from report import Report
from shop import Shop
from tenant import Tenant
from world import Failed, World, faketime_library, remove

INSIDE = "CHAOS_INSIDE"
UNSHARE = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", "--propagation", "private"]


# --- what the machine can do ---


def enter():
    """Goes on in namespaces of our own, where that is allowed."""
    if INSIDE in os.environ:
        subprocess.run(["ip", "link", "set", "lo", "up"], check=False)
        return
    works = os.geteuid() == 0 and subprocess.run([*UNSHARE, "true"], capture_output=True).returncode == 0
    os.environ[INSIDE] = "yes" if works else "no"
    if works:
        os.execvp(UNSHARE[0], [*UNSHARE, sys.executable, *sys.argv])


def find_missing(folder, fs):
    """What the machine cannot do: need -> why."""
    missing = {}
    if os.environ[INSIDE] != "yes":
        missing["network"] = missing["volume"] = "needs root and namespaces"
    elif not shutil.which("nft") or not shutil.which("ip"):
        missing["network"] = "needs nft and ip (nftables, iproute2)"
    elif subprocess.run(["nft", "add", "table", "ip", "trial"], capture_output=True).returncode != 0:
        missing["network"] = "the kernel has no nftables"
    if "volume" not in missing and not _can_mount(folder, fs):
        missing["volume"] = f"no loop mounts of {fs} here"
    if not shutil.which("strace"):
        missing["strace"] = "needs strace"
    if not faketime_library():
        missing["faketime"] = "needs libfaketime"
    return missing


def _can_mount(folder, fs):
    image, at = os.path.join(folder, "trial.img"), os.path.join(folder, "trial")
    os.makedirs(at)
    with open(image, "wb") as f:
        f.truncate(disk.SIZE[fs])
    try:
        subprocess.run([*disk.MAKE[fs], image], check=True, capture_output=True)
        subprocess.run(["mount", "-o", "loop", image, at], check=True, capture_output=True)
        subprocess.run(["umount", at], check=True)
        return True
    except (OSError, subprocess.CalledProcessError):
        return False
    finally:
        os.rmdir(at)
        os.unlink(image)


# --- a cluster that lives through many rounds ---


class Stage:
    """The cluster of the moment; a new one when a round has failed."""

    def __init__(self, options, folder, missing, kind):
        self.options, self.folder, self.missing, self.kind = options, folder, missing, kind
        self.world = None
        self.number = 0

    def get(self):
        if self.world is None:
            self.number += 1
            folder = os.path.join(self.folder, f"{self.kind}-{self.number}")
            program = self.options.previous if self.kind == "previous" else self.options.program
            self.world = World(folder, program, preset=self.options.preset, network="network" not in self.missing,
                               volumes=None if "volume" in self.missing else self.options.fs,
                               relays=self.kind == "relays", gateways=1)
            self.billing = Billing(self.world.host)
            if self.kind == "month":
                self.world.set_clocks(seconds_to_month_end=540)  # A step of under ten minutes needs no confirmation.
            self.world.start()
            price = {"input_usd_per_mtok": 0, "output_usd_per_mtok": 0}
            provider = {"dialect": "openai", "base_url": self.billing.url, "reasoning_bounded": True}
            self.world.client.must(self.world.leader(), "POST", "apply", {"resources": [
                {"kind": "provider", "name": "bill", "spec": provider},
                {"kind": "provider", "name": "reg", "spec": provider},
                {"kind": "model", "name": "reg/none", "spec": price}]})
        return self.world

    def end(self, keep):
        if self.world is None:
            return
        self.world.stop()
        self.billing.stop()
        if not keep:
            remove(self.world.folder)
        self.world = None


# --- one round ---


def play(stage, fault, number, options, report):
    rng = random.Random(f"{options.seed} {number} {fault.name}")
    world = stage.get()
    for n in world.all_nodes:
        n.round_log = n.log_size()
    load = Load(world, stage.billing, number, f"{options.seed} {number}")
    tenant = Tenant(world, number, f"{options.seed} {number}")
    shop = Shop(world, stage.billing, number, f"{options.seed} {number}")
    capacity = Capacity(world, stage.billing, number, f"{options.seed} {number}")
    sells = stage.kind != "previous"  # The previous release lacks settings that the shop uses.
    clients = [load, tenant, shop, capacity] if sells else [load, tenant]
    x = Round(world, load, shop, rng, options)
    if "network" in fault.needs or stage.kind == "relays":
        x.exact = Exact(world, stage.billing, number)
        clients.append(x.exact)
    entry = {"round": number, "fault": fault.name, "problems": [], "lost": 0, "recovery_s": 0.0}
    try:
        for c in clients:
            c.prepare()
        for c in clients:
            c.start()
        time.sleep(rng.uniform(0.4, 1.0))
        fault(x)
        entry["recovery_s"] = recover(world, x)
        load.over.wait(0.5)
        stop(clients)
        if x.exact and x.crashes == 0:
            x.exact.verify()
        if sells:
            capacity.verify(x.crashes)
            shop.verify()
        verify(world, load, x)
        tenant.verify()
        for clean_up in x.after_verify:
            clean_up()
        world.until("all copies are complete", world.has_all_copies, 120)
    except (Failed, RuntimeError, Unsent, NoAnswer) as e:
        entry["problems"].append(str(e))
        entry["lost"] = int("lost" in str(e))
    finally:
        stop(clients)
    entry["problems"] += [problem for c in clients for problem in c.problems[:2]]
    entry.update(load.counts(), result=x.result, notes=x.notes, codes=load.codes, gap_ms=gap(load, x.injected))
    report.add(entry)
    if entry["problems"]:
        keep_evidence(world, load, entry)
    if entry["problems"] or x.is_tainted:
        stage.end(keep=bool(entry["problems"]))


def stop(clients):
    for c in clients:
        c.over.set()
    for c in clients:
        c.stop()


def recover(world, x):
    """Seconds from here until all nodes are ready and the leader commits."""
    started = time.monotonic()
    world.until("all nodes are ready again", lambda: all(world.is_ready(n) for n in world.all_nodes))
    world.until("a write commits", lambda: world.client.admin(world.leader(), "PUT", f"orgs/probe-{x.load.number}", {})[0] == 200)
    return time.monotonic() - started


def verify(world, load, x):
    load.read_all()
    load.check_histories()
    load.settle(x.crashes, x.is_disk_lost)
    after = world.status(world.leader())["commit_index"]
    world.equal_states(after)


def gap(load, since):
    """The longest time without an acknowledged write after the fault, in ms."""
    times = sorted(t for t in load.acked if since and t > since)
    points = [since, *times] if since else []
    return max((b - a for a, b in itertools.pairwise(points)), default=0) / 1e6


def keep_evidence(world, load, entry):
    folder = os.path.join(world.folder, f"failed-{entry['round']}")
    os.makedirs(folder, exist_ok=True)
    with open(os.path.join(folder, "round.json"), "w", encoding="utf-8") as f:
        json.dump({**entry, "histories": {k: [history.describe(o) for o in sorted(v, key=lambda o: o.call)]
                                          for k, v in load.histories.items()}}, f, indent=1)
    for n in world.all_nodes:
        shutil.copy(n.log, os.path.join(folder, f"{n.name}.log"))
        print(f"          {n.name}: {world.last_words(n)}", flush=True)
    print(f"          kept: {folder}", flush=True)


# --- all rounds ---


def play_all(options, folder, report):
    missing = find_missing(folder, options.fs)
    if not options.previous:
        missing["previous"] = "needs --previous"
    chosen = [f for f in FAULTS.values() if not options.only or any(o in f.name for o in options.only)]
    able = []
    for f in chosen:
        lacks = [missing[n] for n in f.needs if n in missing]
        report.skip(f.name, "; ".join(lacks)) if lacks else able.append(f)
    if options.list or not able:
        print("\n".join(f.name for f in able))
        return
    ends = time.monotonic() + 60 * options.minutes
    number = 0
    for kind in STAGES:
        mine = [f for f in able if f.stage == kind]
        later = [f for f in able if STAGES.index(f.stage) >= STAGES.index(kind)]
        share = time.monotonic() + (ends - time.monotonic()) * len(mine) / max(1, len(later))
        stage = Stage(options, folder, missing, kind)
        try:
            for turn, f in turns(mine, options):
                if options.each is None and time.monotonic() > share and turn > 0:
                    break
                number += 1
                play(stage, f, number, options, report)
        finally:
            stage.end(keep=False)


def turns(mine, options):
    """(turn, fault) without end, or --each times: all faults in a new order each turn."""
    rng = random.Random(options.seed)
    turn = 0
    while mine and (options.each is None or turn < options.each):
        for f in rng.sample(mine, len(mine)):
            yield turn, f
        turn += 1


def parse():
    p = argparse.ArgumentParser(usage=__doc__.split("\n\n")[1].strip(), description=__doc__,
                                formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("--minutes", type=float, default=10)
    p.add_argument("--each", type=int)
    p.add_argument("--only", action="append", default=[])
    p.add_argument("--seed", type=int, default=random.randrange(1 << 32))
    p.add_argument("--dir")
    p.add_argument("--short", action="store_true")
    p.add_argument("--preset", default="lan")
    p.add_argument("--fs", choices=("ext4", "xfs"), default="ext4")
    p.add_argument("--previous")
    p.add_argument("--json")
    p.add_argument("--list", action="store_true")
    options = p.parse_args()
    unknown = [o for o in options.only if not any(o in name for name in FAULTS)]
    if unknown:
        p.error(f"no fault is called {', '.join(unknown)}; --list names them")
    options.program = os.environ.get("QUORATED") or p.error("QUORATED names no program; use script/chaos")
    return options


def main():
    options = parse()
    enter()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    folder = options.dir or tempfile.mkdtemp(prefix="quorate-chaos-")
    os.makedirs(folder, exist_ok=True)
    report = Report()
    print(f"seed {options.seed}, {options.program}, in {folder}", flush=True)
    try:
        play_all(options, folder, report)
    finally:
        if report.rounds:
            print(f"\n{report.table()}\n", flush=True)
            report.write(options.json or os.path.join(folder, "report.json"))
        if not options.dir and not report.failed:
            remove(folder)
    print(f"{len(report.rounds) - report.failed} passed, {report.failed} failed"
          + (f", {len(report.skipped)} skipped" if report.skipped else ""))
    sys.exit(1 if report.failed else 0)


if __name__ == "__main__":
    main()
