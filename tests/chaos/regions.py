#!/usr/bin/env python3
"""Five nodes in three regions, with the real delays between them: what requests and operators wait for,
what a region that is cut off, and one that is lost, cost the others.

    script/chaos regions [--only STEP]... [--seconds N] [--dir DIR]

    --only STEP   only this step; may repeat. Steps: %s
    --seconds N   how long a region is cut off (60)
    --dir DIR     keep everything below DIR, which must not exist

Round trips: eu-us 91 ms, eu-asia 163 ms, us-asia 241 ms. Needs root, for a network of its own.
"""
import argparse
import json
import os
import shutil
import statistics
import sys
import tempfile
import threading
import time

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
sys.dont_write_bytecode = True

from api import Client, NoAnswer, Unsent
from billing import Billing
from chaos import enter, find_missing
from world import Failed, Node, World

REGIONS = ("eu", "eu", "us", "us", "asia")
ROUND_TRIPS = {frozenset({"eu", "us"}): 0.091, frozenset({"eu", "asia"}): 0.163, frozenset({"us", "asia"}): 0.241}
SHORTEST = min(ROUND_TRIPS.values())
USD = 10**12
PRICE = {"input_usd_per_mtok": 0, "output_usd_per_mtok": 100, "max_output_tokens": 50}


class Stage:
    """The cluster, its provider, and clients in each region that ask the nodes there."""

    def __init__(self, folder: str, program: str) -> None:
        self.world = World(folder, program, nodes=len(REGIONS), preset="wan", volumes=None, relays=True,
                           regions=REGIONS)
        addresses = self.world.network.addresses
        for to in self.world.nodes:
            to.relay.way = {addresses[n.name]: ROUND_TRIPS[frozenset({n.region, to.region})]
                            for n in self.world.nodes if n.region != to.region}
        self.billing = Billing(self.world.host)
        self.world.start()
        provider = {"dialect": "openai", "base_url": self.billing.url, "reasoning_bounded": True}
        self.apply(("provider", "bill", provider))

    def apply(self, *resources: tuple[str, str, dict]) -> None:
        self.world.client.must(self.world.leader(), "POST", "apply", {"resources": [
            {"kind": kind, "name": name, "spec": spec} for kind, name, spec in resources]})

    def team(self, name: str, *resources: tuple[str, str, dict]) -> str:
        """A team with a model of its own, so that its bill is known; gives the secret of its key."""
        self.apply(("team", name, {}), ("model", f"bill/{name}", PRICE), *resources)
        return self.world.client.must(self.world.leader(), "POST", "keys", {"team": name})["secret"]

    def ask(self, client: Client, node: Node, secret: str, model: str, prefix: str = "bill/") -> tuple[int, float, bytes]:
        """(status, seconds, answer); status 0: the node did not answer."""
        body = json.dumps({"model": prefix + model, "max_tokens": 10, "messages": [{"role": "user", "content": "hi"}]})
        began = time.monotonic()
        headers = {"authorization": f"Bearer {secret}", "content-type": "application/json"}
        try:
            answer = client.open(node.gateway, "POST", "/v1/chat/completions", body, headers, 10.0)
            return answer.status, time.monotonic() - began, client.read(node.gateway, answer)
        except (Unsent, NoAnswer) as e:
            return 0, time.monotonic() - began, str(e).encode()

    def known(self, secret: str, model: str) -> None:
        """Every node knows the key."""
        for n in self.world.nodes:
            self.world.until("the key is known", lambda n=n: self.ask(self.world.client, n, secret, model)[0] != 401)

    def everywhere(self, secret: str, model: str, go_on: threading.Event, nodes: list[Node], pause: float = 0.0) -> list:
        """A client for each of @nodes asks until @go_on is cleared, or it is refused. -> (node, status, seconds, refusal)"""
        told: list[tuple[str, int, float, bytes]] = []

        def run(node: Node) -> None:
            client = Client(self.world)
            while go_on.is_set():
                status, took, answer = self.ask(client, node, secret, model)
                told.append((node.name, status, took, b"" if status == 200 else answer))
                if status == 429 and not pause:
                    break
                time.sleep(pause)
            client.close()

        threads = [threading.Thread(target=run, args=(n,)) for n in nodes]
        for t in threads:
            t.start()
        return [told, threads]

    def cut(self, region: str) -> None:
        addresses = self.world.network.addresses
        here = {addresses[n.name] for n in self.world.nodes if n.region == region}
        for n in self.world.nodes:
            n.relay.refused = frozenset(set(addresses.values()) - here if n.region == region else here)
            n.relay.cut(n.relay.refused)

    def heal(self) -> None:
        for n in self.world.nodes:
            n.relay.refused = frozenset()

    def stop(self) -> None:
        self.world.stop()
        self.billing.stop()


def check(holds: bool, what: str) -> None:
    if not holds:
        raise Failed(what)


def of_region(stage: Stage, *regions: str) -> list[Node]:
    return [n for n in stage.world.nodes if n.region in regions]


# --- steps: each gives the line that it prints ---


def votes(stage: Stage, _: argparse.Namespace) -> str:
    """The votes are spread over the regions by themselves."""
    def regions() -> set[str] | None:
        status = stage.world.status(stage.world.leader())
        voters = [m["region"] for m in status["members"] if m["role"] == "voter"]
        return set(voters) if len(voters) == 3 and len(set(voters)) == 3 and not status["warnings"] else None

    return f"a voter in each of {', '.join(sorted(stage.world.until('a voter in each region', regions)))}"


def requests(stage: Stage, _: argparse.Namespace) -> str:
    """A warm request waits for no other region, under a hard budget."""
    secret = stage.team("warm", ("budget", "warm", {"match": {"team": "warm"}, "unit": "usd", "limit": "1000",
                                                     "window": {"every": "month"}, "mode": "hard"}))
    stage.known(secret, "warm")
    times = [stage.ask(stage.world.client, n, secret, "warm")[1] for _ in range(40) for n in stage.world.nodes][50:]
    late = sum(t > SHORTEST for t in times)
    check(late * 20 < len(times), f"{late} of {len(times)} warm requests took longer than a round trip")
    return f"median {statistics.median(times) * 1000:.1f} ms, {late} of {len(times)} waited for another region"


def cold(stage: Stage, _: argparse.Namespace) -> str:
    """The first request of a key with a budget of its own."""
    n = 30
    keys = []
    for i in range(n):
        name = f"cold-{i}"
        budget = {"match": {"team": name}, "unit": "usd", "limit": "20", "window": {"every": "month"}, "mode": "hard"}
        keys.append((stage.team(name, ("budget", name, budget)), name))
    time.sleep(5)  # Nobody has asked for anything: what is awaited is that nothing more happens.
    late = 0
    for i, (secret, name) in enumerate(keys):
        status, took, answer = stage.ask(stage.world.client, stage.world.nodes[i % len(REGIONS)], secret, name)
        check(status == 200, f"the first request of {name}: {status} {answer!r}")
        late += took > SHORTEST
    check(late * 5 <= n, f"{late} of {n} first requests waited for another region")
    return f"{late} of {n} waited for another region"


def writes(stage: Stage, _: argparse.Namespace) -> str:
    """An admin write by each node: to the leader, to its nearest voter and back."""
    said = []
    for n in stage.world.nodes:
        took = []
        for i in range(7):
            began = time.monotonic()
            stage.world.client.must(n, "POST", "apply", {"resources": [
                {"kind": "org", "name": f"o-{n.name}-{i}", "spec": {}}]})
            took.append(time.monotonic() - began)
        said.append(f"{n.region} {statistics.median(took) * 1000:.0f}")
    return f"median ms by {', '.join(said)} (leader: {stage.world.leader().region})"


def money(stage: Stage, _: argparse.Namespace) -> str:
    """A budget is spent from all regions at once: nothing over, little left."""
    limit = 0.5
    secret = stage.team("money", ("budget", "money", {"match": {"team": "money"}, "unit": "usd", "limit": str(limit),
                                                       "window": {"every": "month"}, "mode": "hard"}))
    stage.known(secret, "money")
    go_on = threading.Event()
    go_on.set()
    told, threads = stage.everywhere(secret, "money", go_on, stage.world.nodes * 2)
    for t in threads:
        t.join()
    bill = stage.billing.of("money") / USD
    check(bill <= limit, f"{bill} USD billed, of {limit}")
    check(bill >= 0.98 * limit, f"{bill} USD used of {limit}")
    return f"{100 * bill / limit:.2f} % used by {sum(t[1] == 200 for t in told)} requests, nothing over"


def nearest(stage: Stage, _: argparse.Namespace) -> str:
    """A route asks its node's region, then the nearest one that is well; a team that must stay in one does."""
    def provider(region: str, **more: dict) -> tuple[str, str, dict]:
        return "provider", region, {"dialect": "openai", "base_url": stage.billing.url, "region": region, **more}

    def answers(secret: str, **by: str) -> None:
        """@by: for the nodes of each region, who answers ten requests in a row; "": nobody."""
        def ask(node: Node) -> str:
            status, _, text = stage.ask(stage.world.client, node, secret, "near", prefix="")
            return json.loads(text)["model"] if status == 200 else "" if status >= 500 else str(status)

        for n in stage.world.nodes:
            stage.world.until(f"{n.name} in {n.region} is answered from {by[n.region] or 'nowhere'}",
                              lambda n=n: all(ask(n) == by[n.region] for _ in range(10)))

    regions = ("asia", "us", "eu")
    dead = {"fault": "unreachable", "until": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 600))}
    stage.world.until_all_features()
    stage.apply(*map(provider, regions), ("team", "stays", {"require_targets": ["region.eu"]}),
                ("route", "near", {"targets": [{"provider": r, "model": r} for r in regions]}))
    stays = stage.world.client.must(stage.world.leader(), "POST", "keys", {"team": "stays"})["secret"]
    free = stage.team("free")
    answers(free, eu="eu", us="us", asia="asia")
    answers(stays, eu="eu", us="eu", asia="eu")
    stage.apply(provider("asia", drill=dead))
    answers(free, eu="eu", us="us", asia="eu")
    stage.apply(provider("asia"), provider("eu", drill=dead))
    answers(free, eu="us", us="us", asia="asia")
    answers(stays, eu="", us="", asia="")
    return "its own region first; asia falls back to eu, eu to us; a team bound to eu is answered from nowhere else"


def cut(stage: Stage, options: argparse.Namespace) -> str:
    """A region is cut off and comes back: a rate limit does not refuse healthy nodes."""
    per_minute = 1200
    secret = stage.team("rate", ("limit", "rate", {"match": {"team": "rate"}, "requests_per_minute": per_minute}))
    stage.known(secret, "rate")
    go_on = threading.Event()
    go_on.set()
    told, threads = stage.everywhere(secret, "rate", go_on, stage.world.nodes, pause=0.5)
    time.sleep(10)
    stage.cut("asia")
    time.sleep(options.seconds)
    stage.heal()
    began, since = time.monotonic(), len(told)
    for n in of_region(stage, "asia"):
        stage.world.until("it serves as before", lambda n=n: any(t[:2] == (n.name, 200) for t in told[since:]), 10)
    again, healed = time.monotonic() - began, len(told)
    time.sleep(70)
    go_on.clear()
    for t in threads:
        t.join()
    bad = [t for t in told[healed:] if t[1] != 200]
    check(not bad, f"{len(bad)} of {len(told) - healed} requests refused after it was healed: {bad[:3]}")
    return f"served as before after {again:.1f} s; then {len(told) - healed} requests in 70 s, none refused"


def loss(stage: Stage, _: argparse.Namespace) -> str:
    """The region of the leader is lost: the others serve on, and agree again."""
    secret = stage.team("loss", ("budget", "loss", {"match": {"team": "loss"}, "unit": "usd", "limit": "1000",
                                                     "window": {"every": "month"}, "mode": "hard"}))
    stage.known(secret, "loss")
    leader = stage.world.leader()
    gone = of_region(stage, leader.region)
    rest = [n for n in stage.world.nodes if n not in gone]
    go_on = threading.Event()
    go_on.set()
    told, threads = stage.everywhere(secret, "loss", go_on, rest, pause=0.05)
    time.sleep(5)
    began = time.monotonic()
    for n in gone:
        stage.world.kill(n)
    stage.world.until("another leader", lambda: stage.world.find_leader() not in (None, leader))
    stage.world.until("a write", lambda: stage.world.client.must(rest[0], "POST", "apply", {"resources": [
        {"kind": "org", "name": "after", "spec": {}}]}))
    took = time.monotonic() - began
    time.sleep(5)
    go_on.clear()
    for t in threads:
        t.join()
    bad = [t for t in told if t[1] != 200]
    check(not bad, f"{len(bad)} of {len(told)} requests to the other regions failed: {bad[:3]}")
    for n in gone:
        stage.world.run(n)
    stage.world.until("all are ready", lambda: all(stage.world.is_ready(n) for n in stage.world.nodes))
    return f"{len(told)} requests to the others, all served; writes again after {took:.1f} s"


STEPS = (votes, requests, cold, writes, money, nearest, cut, loss)


def main() -> int:
    names = [s.__name__ for s in STEPS]
    parser = argparse.ArgumentParser(description=__doc__ % ", ".join(names),
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", action="append", choices=names)
    parser.add_argument("--seconds", type=float, default=60)
    parser.add_argument("--dir")
    options = parser.parse_args()
    enter()
    folder = options.dir or tempfile.mkdtemp(prefix="quorate-regions-")
    os.makedirs(folder, exist_ok=options.dir is None)
    missing = find_missing(folder, "ext4")
    if "network" in missing:
        print(f"skipped: {missing['network']}\n0 passed, 0 failed, {len(STEPS)} skipped")
        return 0
    stage = Stage(os.path.join(folder, "cluster"), os.environ["QUORATED"])
    passed = failed = 0
    try:
        for step in STEPS:
            if options.only and step.__name__ not in options.only:
                continue
            try:
                print(f"ok      {step.__name__:<9} {step(stage, options)}", flush=True)
                passed += 1
            except (Failed, RuntimeError, Unsent, NoAnswer) as e:
                print(f"FAILED  {step.__name__:<9} {e}", flush=True)
                failed += 1
    finally:
        stage.stop()
        if options.dir is None and failed == 0:
            shutil.rmtree(folder, ignore_errors=True)
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
