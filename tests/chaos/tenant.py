"""What a team stores and revokes during a round: scores, dataset items, spans and keys."""
from __future__ import annotations

import random
import threading
import time
from collections.abc import Callable
from typing import Any

from api import Client, NoAnswer, Unsent
from world import Failed, Node, World

PAUSE_SECONDS = 0.3
CONVERGE_SECONDS = 30


class Clients:
    """Threads that each repeat one of `writers` on any node, until the round is over."""

    writers: tuple[Callable[[Client, Node, random.Random], bool], ...]

    def __init__(self, world: World, seed: str) -> None:
        self.world, self.seed = world, seed
        self.problems: list[str] = []
        self.over = threading.Event()
        self.threads: list[threading.Thread] = []

    def start(self) -> None:
        self.threads = [threading.Thread(target=self._repeat, args=(i, write)) for i, write in enumerate(self.writers)]
        for thread in self.threads:
            thread.start()

    def stop(self) -> None:
        self.over.set()
        for thread in self.threads:
            thread.join()

    def _repeat(self, number: int, write: Callable[[Client, Node, random.Random], bool]) -> None:
        client, rng = Client(self.world), random.Random(f"{self.seed} {number} {write.__name__}")
        while not self.over.wait(rng.uniform(0, 2 * PAUSE_SECONDS)):
            try:
                write(client, rng.choice(self.world.all_nodes), rng)
            except (Unsent, NoAnswer):
                pass
            except Exception as e:  # A client that dies silently would make the round prove nothing.
                self.problems.append(f"{write.__name__}: {type(e).__name__} {e}")
        client.close()


class Tenant(Clients):
    """One team's clients, and everything that the cluster acknowledged to them."""

    def __init__(self, world: World, number: int, seed: str) -> None:
        super().__init__(world, seed)
        self.team = f"tenant{number}"
        self.acknowledged: dict[str, set[str]] = {"scores": set(), "items": set(), "spans": set()}
        self.deleting: set[str] = set()  # A deletion without a response may or may not have happened.
        self.deleted: set[str] = set()
        self.live_keys: dict[str, str] = {}
        self.revoked_keys: dict[str, str] = {}
        self.writers = (self._write_score, self._write_item, self._write_span, self._write_key)

    def prepare(self) -> None:
        """Stores some of everything, so that even the shortest fault has data to lose."""
        world, rng = self.world, random.Random(self.seed)
        leader = world.leader()
        world.client.must(leader, "PUT", f"teams/{self.team}", {"record_keep": "30d"})
        self.key = world.client.must(leader, "POST", "keys", {"team": self.team, "can": ["read", "prompts"]})["secret"]
        world.until("a dataset is created", lambda: world.client.api(
            leader, "POST", "/api/public/v2/datasets", self.key, {"name": "gold"})[0] < 300)
        for write in self.writers:
            world.until("the team's first writes are accepted", lambda w=write: w(world.client, leader, rng))

    def _post(self, client: Client, node: Node, kind: str, name: str, path: str, body: dict[str, Any]) -> bool:
        status, response = client.api(node, "POST", path, self.key, body)
        if status >= 300 or response.get("partialSuccess"):
            return False
        self.acknowledged[kind].add(name)
        return True

    def _write_score(self, client: Client, node: Node, rng: random.Random) -> bool:
        name = rng.randbytes(8).hex()
        return self._post(client, node, "scores", name, "/api/public/scores",
                          {"id": name, "traceId": name, "name": "quality", "value": 1})

    def _write_item(self, client: Client, node: Node, rng: random.Random) -> bool:
        kept = sorted(self.acknowledged["items"] - self.deleting)
        if len(kept) > 2 and rng.random() < 0.25:
            name = rng.choice(kept)
            self.deleting.add(name)
            if client.api(node, "DELETE", f"/api/public/dataset-items/{name}", self.key)[0] < 300:
                self.deleted.add(name)
            return name in self.deleted
        name = rng.randbytes(8).hex()
        return self._post(client, node, "items", name, "/api/public/dataset-items",
                          {"datasetName": "gold", "id": name, "input": rng.randbytes(500).hex()})

    def _write_span(self, client: Client, node: Node, rng: random.Random) -> bool:
        name, now = rng.randbytes(8).hex(), str(time.time_ns() + self.world.clock_offset * 10**9)
        span = {"traceId": name * 2, "spanId": name, "name": name, "startTimeUnixNano": now, "endTimeUnixNano": now}
        return self._post(client, node, "spans", name, "/v1/traces", {"resourceSpans": [{"scopeSpans": [{"spans": [span]}]}]})

    def _write_key(self, client: Client, node: Node, rng: random.Random) -> bool:
        if len(self.live_keys) > 1:
            name = rng.choice(sorted(self.live_keys))
            secret = self.live_keys.pop(name)
            if client.admin(node, "POST", f"keys/{name}/revoke", {})[0] == 200:
                self.revoked_keys[name] = secret
            return name in self.revoked_keys
        name = "k" + rng.randbytes(8).hex()
        status, response = client.admin(node, "POST", "keys", {"team": self.team, "name": name})
        if status < 300:
            self.live_keys[name] = response["secret"]
        return status < 300

    def verify(self) -> None:
        """Every server lists all that was acknowledged, and every node knows which keys are revoked."""
        for node in self.world.nodes:
            for kind in self.acknowledged:
                self.world.until(f"{node.name} has the team's {kind}", lambda n=node, k=kind: self._has_all(n, k),
                                 CONVERGE_SECONDS)
        for node in self.world.all_nodes:
            self.world.until(f"{node.name} knows the team's keys", lambda n=node: self._knows_keys(n), CONVERGE_SECONDS)

    def _has_all(self, node: Node, kind: str) -> bool:
        listed = self._list_spans(node) if kind == "spans" else self._list_pages(node, kind)
        if lost := self.acknowledged[kind] - self.deleting - listed:
            raise RuntimeError(f"{len(lost)} of {len(self.acknowledged[kind])} {kind} are lost, such as {min(lost)}")
        if back := listed & self.deleted:
            raise Failed(f"{node.name} lists {len(back)} deleted {kind}, such as {min(back)}")
        return True

    def _list_pages(self, node: Node, kind: str) -> set[str]:
        path = "scores?" if kind == "scores" else "dataset-items?datasetName=gold&"
        names: set[str] = set()
        for page in range(1, len(self.acknowledged[kind]) // 100 + 3):
            status, response = self.world.client.api(node, "GET", f"/api/public/{path}limit=100&page={page}", self.key)
            if status != 200:
                raise RuntimeError(f"{status} {response}")
            names |= {row["id"] for row in response["data"]}
        return names

    def _list_spans(self, node: Node) -> set[str]:
        path = f"requests?team={self.team}&kind=span&limit=1000"
        response = self.world.client.must(node, "GET", path)
        rows = response["items"]
        while response.get("next"):
            response = self.world.client.must(node, "GET", f"{path}&after={response['next']}")
            rows += response["items"]
        return {row["name"] for row in rows}

    def _knows_keys(self, node: Node) -> bool:
        for expected, keys in ((200, self.live_keys), (401, self.revoked_keys)):
            for name, secret in keys.items():
                status = self.world.client.api(node, "GET", "/v1/models", secret)[0]
                if status != expected:
                    raise RuntimeError(f"key {name} gets {status}, not {expected}")
        return True
