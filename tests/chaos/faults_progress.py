"""Faults that leave a process and its connections up while a part of it makes no progress."""
from __future__ import annotations

import contextlib
import os
import signal
import socket
import subprocess
import time

from faults import Round, fault
from world import Failed, Node

FAILOVER_SECONDS = 15
DESCRIPTORS = 400


def serve_new_budget(x: Round, nodes: list[Node], seconds: float) -> None:
    """A budget that is created now needs the log for its first lease, so credit from before cannot hide an outage."""
    world, team = x.world, f"during{x.load.number}"
    deadline = time.monotonic() + seconds

    def on_any(method: str, path: str, body: dict[str, object]) -> dict[str, str]:
        return world.until(f"the other nodes accept {method} {path}",
                           lambda: world.client.must(x.rng.choice(nodes), method, path, body, seconds=1),
                           deadline - time.monotonic())

    budget = {"match": {"team": team}, "unit": "usd", "limit": 10, "window": {"every": "once"}, "mode": "hard"}
    price = {"input_usd_per_mtok": 0, "output_usd_per_mtok": 100, "max_output_tokens": 50}
    on_any("POST", "apply", {"resources": [{"kind": "team", "name": team, "spec": {}},
                                           {"kind": "model", "name": f"bill/{team}", "spec": price},
                                           {"kind": "budget", "name": team, "spec": budget}]})
    key = on_any("POST", "keys", {"team": team})["secret"]
    chat = {"model": f"bill/{team}", "max_tokens": 50, "messages": [{"role": "user", "content": "x"}]}
    for node in nodes:
        world.until(f"{node.name} serves a budgeted request",
                    lambda n=node: world.client.api(n, "POST", "/v1/chat/completions", key, chat)[0] == 200,
                    deadline - time.monotonic())


def freeze(x: Round, node: Node) -> None:
    x.mark()
    with node.volume.frozen():
        began = time.monotonic()
        serve_new_budget(x, [n for n in x.world.all_nodes if n is not node], FAILOVER_SECONDS)
        x.notes.append(f"the others served after {time.monotonic() - began:.1f} s")
        x.world.until(f"{node.name} reports that it is not ready", lambda: not x.world.is_ready(node), 30)
        time.sleep(x.seconds(0.1, 35))
    if not node.is_up:
        raise Failed(f"{node.name} ended: {x.world.last_words(node)}")


@fault("disk frozen, leader", "volume")
def freeze_leader(x: Round) -> None:
    freeze(x, x.world.leader())


@fault("disk frozen, follower", "volume")
def freeze_follower(x: Round) -> None:
    freeze(x, x.rng.choice(x.world.followers()))


def delay_syncs(x: Round, nodes: list[Node]) -> None:
    term = x.world.status(x.world.leader())["term"]
    x.mark()
    targets = [arg for n in nodes for arg in ("-p", str(n.process.pid))]
    tracer = subprocess.Popen(["strace", "-f", "-qq", "-o", "/dev/null", *targets, "-e", "trace=fsync,fdatasync",
                               "-e", "inject=fsync,fdatasync:delay_enter=2000000"], stderr=subprocess.DEVNULL)
    try:
        time.sleep(x.rng.uniform(15, 25))
        if tracer.poll() is not None:
            raise Failed(f"strace ended with {tracer.returncode}, so no sync was delayed")
    finally:
        tracer.terminate()
        tracer.wait()
    if (now := x.world.status(x.world.leader())["term"]) != term:
        # The logs tell a handover from a timeout, and the runner deletes them.
        lines = [line for n in x.world.nodes for line in n.log_since(n.round_log).splitlines() if "leader" in line]
        raise Failed("\n".join([f"syncs of 2 s caused an election: term {term} became {now}", *sorted(lines)[:20]]))


@fault("slow syncs, leader", "strace")
def slow_leader(x: Round) -> None:
    delay_syncs(x, [x.world.leader()])


@fault("slow syncs, all", "strace")
def slow_all(x: Round) -> None:
    delay_syncs(x, x.world.nodes)


def restart(x: Round, node: Node, **how: object) -> None:
    if (code := x.world.kill(node, signal.SIGINT)) != 0:
        raise Failed(f"{node.name} ended with {code} when it was asked to stop: {x.world.last_words(node)}")
    x.world.run(node, **how)
    x.world.until(f"{node.name} is ready", lambda: x.world.is_ready(node))


@fault("log reader stalls")
def stall_log_reader(x: Round) -> None:
    """The pipe is full from the start, so the node must start, serve and stop without writing one line."""
    node = x.rng.choice(x.world.all_nodes)
    reader, writer = os.pipe()
    try:
        os.set_blocking(writer, False)
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(writer, b"\n")
        os.set_blocking(writer, True)
        x.mark()
        restart(x, node, stderr=writer)
        serve_new_budget(x, [node], FAILOVER_SECONDS)
        restart(x, node)
    finally:
        os.close(reader)
        os.close(writer)


@fault("descriptors exhausted")
def exhaust_descriptors(x: Round) -> None:
    node = x.rng.choice(x.world.nodes)
    restart(x, node, wrapper=["prlimit", f"--nofile={DESCRIPTORS}:{DESCRIPTORS}"])
    x.mark()
    with contextlib.ExitStack() as idle:
        for _ in range(DESCRIPTORS + 50):
            with contextlib.suppress(OSError):
                idle.enter_context(socket.create_connection(node.gateway, 0.2))
        x.world.client.close()  # The write below must find a descriptor of its own.
        x.world.until(f"{node.name} accepts a write", lambda: x.world.client.admin(node, "PUT", "orgs/crowded", {})[0] == 200, 10)
        time.sleep(x.seconds(1, 8))
    restart(x, node)
