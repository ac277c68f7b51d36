#!/usr/bin/env python3
"""Tests failover on three nodes when providers have a bad day.

  script/chaos providers [--only STEP]... [--budget AMOUNT] [--seconds N] [--rate N] [--previous PROGRAM] [--dir DIR]

  --only STEP      run only this incident or load step; may be repeated
  --budget AMOUNT  each incident's budget: 500usd/month (the default) or 5usd/day
  --seconds N      how long the provider of a load step is unhealthy (20; a silence lasts at least 45)
  --rate N         requests per second of a load step, across all nodes (300; at most 20 in a silence)
  --previous PROGRAM  the first node runs this release, as during an upgrade; it leads unless --previous-follows is given
  --dir DIR        keep all files in DIR, which must not exist; cluster/INCIDENT.txt lists its requests and calls

By default, all incidents run side by side, which takes about four minutes. Each lasts 60 s, at two requests a second from four
callers. Where the first target loses a third of its requests, 90 %% of new requests must move within 45 s and return within a
minute of the recovery, and a webhook must get one opening and one closing event.

The mock keeps a bill at a frontier model's prices, and requests set no output limit. A budget may count or hold 40 %% of its
limit more than the bill; for the smaller one, that is required only if the incident hits every call. Where a proxy cuts off
jobs that are billed, or every call is billed but answered late, the budget must hold.

Incidents: %s

Load steps run one after another, when --only names them, or all of them with --seconds or --rate. They report the success rate,
the time until traffic left the provider, and the time until it returned. The step "long" gives a healthy provider only
five-minute jobs, of which none may move.

Load steps: %s
"""
import argparse
import asyncio
import json
import os
import random
import shutil
import socket
import sys
import tempfile
import textwrap
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
sys.dont_write_bytecode = True

import incidents
from api import Client, NoAnswer, Unsent
from provider_faults import INCIDENTS
from world import Failed, World

CLIENTS = 60
MIN_SUCCESS_RATE = 0.999  # Minimum success rate.
LEFT = 0.9  # Share of requests that must go directly to the other provider.
# Time allowed to reach that share.
LEAVE_SECONDS = {"dies": 1.0, "halves": 5.0, "slows": 5.0, "silent": 30.0, "pings": 30.0, "breaks": 5.0}
SILENCES = ("silent", "pings")
SILENCE_SECONDS = 45.0
PATIENCE_SECONDS = 2.5  # In a silence, a client gives up in time for its next request.
SILENCE_BACK_SECONDS = 20.0  # A probe and two trials.
JOB_SECONDS = 300.0
BACK_SECONDS = 15.0
RETRIES = 0.1  # Maximum retries per request.
ANSWER = json.dumps({
    "id": "b", "object": "chat.completion", "created": 0, "model": "m",
    "choices": [{"index": 0, "message": {"role": "assistant", "content": "fine"}, "finish_reason": "stop"}],
    "usage": {"prompt_tokens": 1, "completion_tokens": 1, "total_tokens": 2}}).encode()
FIRST_EVENT = b'data: {"choices":[{"index":0,"delta":{"content":"fine"}}]}\n\n'
LAST_EVENTS = b'data: {"choices":[{"index":0,"delta":{},"finish_reason":"stop"}]}\n\ndata: [DONE]\n\n'


class Server(ThreadingHTTPServer):
    daemon_threads = True
    request_queue_size = 256
    allow_reuse_address = True

    def handle_error(self, request: object, client_address: object) -> None:
        """Ignores broken connections, which this test causes on purpose."""


class Provider:
    """A mock provider that responds after `seconds` and fails the fraction `fails` of requests with a 500."""

    def __init__(self, seconds: float) -> None:
        self.seconds, self.fails, self.port = seconds, 0.0, 0
        self.silent = self.breaks = self.long = False
        self.greetings: list[float] = []  # When the probes for silence arrived.
        self.open: set[socket.socket] = set()
        self.start()

    def start(self) -> None:
        provider = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def setup(self) -> None:
                super().setup()
                provider.open.add(self.connection)

            def finish(self) -> None:
                provider.open.discard(self.connection)
                super().finish()

            def log_message(self, *_: object) -> None:
                pass

            def chunk(self, data: bytes) -> None:
                self.wfile.write(b"%x\r\n%s\r\n" % (len(data), data))

            def stream(self) -> None:
                self.send_response(200)
                self.send_header("content-type", "text/event-stream")
                self.send_header("transfer-encoding", "chunked")
                self.end_headers()
                is_lost = provider.silent
                while is_lost:  # Until the gateway closes the connection.
                    self.chunk(b": ping\n\n")
                    time.sleep(2 * PATIENCE_SECONDS)
                self.chunk(FIRST_EVENT)
                time.sleep(provider.seconds)
                self.close_connection = provider.breaks
                if not self.close_connection:
                    self.chunk(LAST_EVENTS)
                    self.chunk(b"")

            def do_POST(self) -> None:
                body = json.loads(self.rfile.read(int(self.headers["content-length"])))
                if body["messages"][0]["content"] == "Hi":
                    provider.greetings.append(time.monotonic())
                else:
                    until = time.monotonic() + JOB_SECONDS
                    while provider.long and time.monotonic() < until:
                        time.sleep(1)
                if body.get("stream"):
                    self.stream()
                    return
                if provider.silent:
                    self.rfile.read()  # Until the gateway closes the connection.
                    return
                bad = random.random() < provider.fails
                time.sleep(provider.seconds)
                text = b'{"error":{"message":"no"}}' if bad else ANSWER
                self.send_response(500 if bad else 200)
                self.send_header("content-type", "application/json")
                self.send_header("content-length", str(len(text)))
                self.end_headers()
                self.wfile.write(text)

        self.server = Server(("127.0.0.1", self.port), Handler)
        self.port = self.server.server_port
        threading.Thread(target=self.server.serve_forever, args=(0.02,), daemon=True).start()

    def die(self) -> None:
        self.server.shutdown()
        self.server.server_close()
        for s in list(self.open):
            try:
                s.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass  # The connection is already closed.


def request(route: str) -> dict[str, object]:
    return {"model": route, "max_tokens": 5, "messages": [{"role": "user", "content": "hi"}]}


class Load:
    """Sends `rate` requests per second and records the time, success, provider and attempt count of each."""

    def __init__(self, world: World, secret: str, route: str, rate: float, step: str) -> None:
        self.stream, self.is_silence = step in ("pings", "breaks"), step in SILENCES
        self.world, self.secret, self.route = world, secret, route
        self.results: list[tuple[float, bool, str, int]] = []
        self.failure = ""  # The most recent failure.
        self.going = True
        self.threads = [threading.Thread(target=self.run, args=(i, CLIENTS / rate)) for i in range(CLIENTS)]
        for t in self.threads:
            t.start()

    def run(self, i: int, pause: float) -> None:
        client, node = Client(self.world), self.world.nodes[i % len(self.world.nodes)]
        headers = {"authorization": f"Bearer {self.secret}", "content-type": "application/json"}
        body = json.dumps({**request(self.route), "stream": self.stream})
        patience = PATIENCE_SECONDS if self.is_silence else 30.0
        due = time.monotonic() + pause * i / CLIENTS
        while self.going:
            time.sleep(max(0.0, due - time.monotonic()))
            due = max(due + pause, time.monotonic() - 1.0)
            try:
                answer = client.open(node.gateway, "POST", "/v1/chat/completions", body, headers, patience)
                text = client.read(node.gateway, answer)
                if answer.status != 200:
                    self.failure = text.decode()
                result = (time.monotonic(), answer.status == 200, answer.getheader("x-quorate-provider") or "",
                        int(answer.getheader("x-quorate-attempts") or 1))
            except (Unsent, NoAnswer) as e:
                self.failure = repr(e)
                result = (time.monotonic(), False, "", 1)
            self.results.append(result)
        client.close()

    def stop(self) -> None:
        self.going = False
        for t in self.threads:
            t.join()

    def share(self, name: str, since: float, until: float) -> float:
        some = [by if attempts == 1 else "" for at, _, by, attempts in list(self.results) if since <= at < until]
        return some.count(name) / len(some) if some else 0.0

    def when(self, name: str, least: float, since: float, seconds: float) -> float:
        """Returns the seconds after `since` until provider `name` first served the share `least` over half a second."""
        while time.monotonic() < since + seconds + 1.0:
            for k in range(int(seconds * 10)):
                at = since + k / 10
                if at + 0.5 < time.monotonic() and self.share(name, at, at + 0.5) >= least:
                    return k / 10
            time.sleep(0.1)
        raise Failed(f"{name} has not had {least:.0%} of the requests within {seconds:.0f} s")


def play(world: World, secret: str, step: str, options: argparse.Namespace, a: Provider) -> str:
    begin, end = STEPS[step]
    route = "quick" if step == "slows" else "first"
    back = 0.5 if step == "slows" else 0.99
    seconds, rate = options.seconds, options.rate
    if step in SILENCES:
        seconds, rate = max(seconds, SILENCE_SECONDS), min(rate, CLIENTS / (PATIENCE_SECONDS + 0.5))
    load = Load(world, secret, route, rate, step)
    began = time.monotonic()
    try:
        load.when("a", back, time.monotonic(), 30)
        time.sleep(10)  # Fill the breaker's window with successes, as in production.
        fault_at = time.monotonic()
        begin(a)
        left = load.when("b", LEFT, fault_at, seconds)
        time.sleep(max(0.0, fault_at + seconds - time.monotonic()))
        recovered_at = time.monotonic()
        end(a)
        came = load.when("a", back, recovered_at, 4 * BACK_SECONDS)
    finally:
        end(a)
        load.stop()
    good = sum(ok for _, ok, _, _ in load.results) / len(load.results)
    is_enough = good >= MIN_SUCCESS_RATE
    if load.is_silence or load.stream:  # What reaches the provider is lost, so traffic must stay away.
        is_enough = load.share("b", fault_at + LEAVE_SECONDS[step], recovered_at) >= LEFT
    retries = [attempts - 1 for at, _, _, attempts in load.results if fault_at <= at < recovered_at]
    probes = sorted(at for at, _, _, attempts in load.results if step == "dies" and attempts > 1 and at > fault_at + 1)
    summary = (f"{len(load.results)} requests, {len(load.results) / (time.monotonic() - began):.0f} a second, "
            f"{good:.3%} succeeded, {sum(retries) / len(retries):.1%} retried; "
            f"left after {left:.1f} s, back after {came:.1f} s")
    if step == "dies":
        summary += f"; trials failed after {', '.join(f'{at - fault_at:.1f}' for at in probes)} s"
    if load.is_silence:
        greetings = [at - fault_at for at in a.greetings if at > fault_at]
        summary += f"; probed after {', '.join(f'{at:.1f}' for at in greetings)} s"
    if load.failure:
        summary += f"; last failure: {load.failure}"
    back_seconds = SILENCE_BACK_SECONDS if load.is_silence else BACK_SECONDS
    if (not is_enough or left > LEAVE_SECONDS[step] or came > back_seconds
            or sum(retries) > RETRIES * len(retries)):
        raise Failed(summary)
    return summary


def play_long(world: World, secret: str, a: Provider) -> str:
    def served_by(i: int) -> str:
        client, gateway = Client(world), world.nodes[i % len(world.nodes)].gateway
        answer = client.open(gateway, "POST", "/v1/chat/completions", json.dumps(request("first")),
                             {"authorization": f"Bearer {secret}"}, 2 * JOB_SECONDS)
        client.read(gateway, answer)
        client.close()
        return answer.getheader("x-quorate-provider") if answer.status == 200 else ""

    begin, end = STEPS["long"]
    world.until("the provider is known to be quick", lambda: all(served_by(i) == "a" for i in range(CLIENTS)))
    greetings, jobs = len(a.greetings), []
    begin(a)
    with ThreadPoolExecutor(2 * CLIENTS) as pool:
        for i in range(CLIENTS + 2):
            jobs.append(pool.submit(served_by, i))
            time.sleep(JOB_SECONDS / CLIENTS)
        end(a)
    lost = sum(job.result() != "a" for job in jobs)
    summary = f"{lost} of {len(jobs)} jobs moved or failed, with {len(a.greetings) - greetings} probes"
    if lost:
        raise Failed(summary)
    return summary


def knows(world: World, secret: str) -> bool:
    for node in world.nodes:
        answer = world.client.open(node.gateway, "GET", "/v1/models", None, {"authorization": f"Bearer {secret}"}, 5.0)
        world.client.read(node.gateway, answer)
        if answer.status != 200:
            return False
    return True


def revive(a: Provider) -> None:
    if a.server.fileno() < 0:
        a.start()


def set_to(**values: float) -> Callable[[Provider], None]:
    return lambda a: a.__dict__.update(values)


STEPS: dict[str, tuple[Callable[[Provider], None], Callable[[Provider], None]]] = {
    "dies": (Provider.die, revive),
    "halves": (set_to(fails=0.5), set_to(fails=0)),
    "slows": (set_to(seconds=0.3), set_to(seconds=0.03)),
    "breaks": (set_to(breaks=True), set_to(breaks=False)),
    "silent": (set_to(silent=True), set_to(silent=False)),
    "pings": (set_to(silent=True), set_to(silent=False)),  # Streams get their headers and keep-alives.
    "long": (set_to(long=True), set_to(long=False)),
}


def play_steps(world: World, steps: list[str], options: argparse.Namespace) -> int:
    """Returns the number of steps that have failed."""
    a, b, leader = Provider(0.03), Provider(0.06), world.leader()
    failed = 0
    try:
        targets = [{"provider": name, "model": "m"} for name in "ab"]
        world.client.must(leader, "POST", "apply", {"resources": [
            {"kind": "team", "name": "t", "spec": {}},
            *({"kind": "provider", "name": name, "spec": {
                "dialect": "openai", "base_url": f"http://127.0.0.1:{p.port}/v1"}} for name, p in (("a", a), ("b", b))),
            {"kind": "route", "name": "first", "spec": {"strategy": "priority", "targets": targets}},
            {"kind": "route", "name": "quick", "spec": {"strategy": "latency", "targets": targets}}]})
        secret = world.client.must(leader, "POST", "keys", {"team": "t"})["secret"]
        world.until("all nodes know the key", lambda: knows(world, secret))
        for step in steps:
            try:
                summary = play_long(world, secret, a) if step == "long" else play(world, secret, step, options, a)
                print(f"ok      {step:<7} {summary}", flush=True)
            except Failed as e:
                print(f"FAILED  {step:<7} {e}", flush=True)
                failed += 1
    finally:
        b.die()
    return failed


def start(world: World, previous: str | None, previous_follows: bool) -> None:
    first, second, _ = world.nodes
    first.program = previous or world.program
    world.start()
    if previous is None:
        world.until_all_features()
    elif previous_follows:
        world.client.admin(world.leader(), "POST", "cluster/transfer", {"name": second.name})
        world.until("an upgraded node leads", lambda: world.find_leader() is second)


def main() -> int:
    names = [incident.name for incident in INCIDENTS]
    lists = tuple(textwrap.fill(", ".join(each), 110, break_on_hyphens=False) for each in (names, STEPS))
    parser = argparse.ArgumentParser(description=__doc__ % lists, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", action="append", choices=[*names, *STEPS], metavar="STEP")
    parser.add_argument("--budget", choices=[incidents.MONTH, incidents.DAY], default=incidents.MONTH)
    parser.add_argument("--seconds", type=float)
    parser.add_argument("--rate", type=float)
    parser.add_argument("--previous")
    parser.add_argument("--previous-follows", action="store_true")
    parser.add_argument("--dir")
    options = parser.parse_args()
    has_load_options = options.seconds is not None or options.rate is not None
    wanted = options.only or (list(STEPS) if has_load_options else names)
    steps, chosen = [step for step in STEPS if step in wanted], [each for each in INCIDENTS if each.name in wanted]
    if has_load_options and not steps:
        parser.error("--seconds and --rate apply only to load steps")
    options.seconds, options.rate = 20 if options.seconds is None else options.seconds, options.rate or 300
    folder = options.dir or tempfile.mkdtemp(prefix="quorate-providers-")
    os.makedirs(folder, exist_ok=options.dir is None)
    world = World(os.path.join(folder, "cluster"), os.environ["QUORATED"], network=False, volumes=None)
    failed = 0
    try:
        start(world, options.previous, options.previous_follows)
        failed += asyncio.run(incidents.play(world, chosen, options.budget)) if chosen else 0
        failed += play_steps(world, steps, options) if steps else 0
    finally:
        world.stop()
        if options.dir is None and failed == 0:
            shutil.rmtree(folder, ignore_errors=True)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
