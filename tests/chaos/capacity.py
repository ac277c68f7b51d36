"""Two teams that want more than a provider's concurrency and rate allow, during a round."""
from __future__ import annotations

import contextlib
import random
import threading

from api import Client, NoAnswer, Unsent
from billing import Billing
from tenant import Clients
from world import Node, World

SLOTS = 4
PER_MINUTE = 10


class Capacity(Clients):
    def __init__(self, world: World, billing: Billing, number: int, seed: str) -> None:
        super().__init__(world, seed)
        self.billing = billing
        self.slots, self.rate, self.teams = f"slots{number}", f"rate{number}", (f"production{number}", f"batch{number}")
        self.writers = (*[self._take_slot] * (SLOTS + 2), self._use_rate, self._use_rate)

    def prepare(self) -> None:
        world, leader = self.world, self.world.leader()
        shares = [{"match": {"team": self.teams[0]}, "guaranteed": 50, "priority": 1},
                  {"match": {"team": self.teams[1]}, "priority": 9}]
        provider = {"dialect": "openai", "base_url": self.billing.url, "shares": shares}
        world.client.must(leader, "POST", "apply", {"resources": [
            *({"kind": "team", "name": team, "spec": {}} for team in self.teams),
            {"kind": "provider", "name": self.slots, "spec": {**provider, "concurrency": SLOTS, "queue": "2s"}},
            {"kind": "provider", "name": self.rate, "spec": {**provider, "requests_per_minute": PER_MINUTE}}]})
        self.keys = [world.client.must(leader, "POST", "keys", {"team": team})["secret"] for team in self.teams]

    def _ask(self, client: Client, node: Node, key: str, provider: str, script: str = "rate") -> bool:
        body = {"model": f"{provider}/{provider}", "max_tokens": 10, "messages": [{"role": "user", "content": script}]}
        return client.api(node, "POST", "/v1/chat/completions", key, body, 6)[0] == 200

    def _take_slot(self, client: Client, node: Node, rng: random.Random) -> bool:
        return self._ask(client, node, rng.choice(self.keys), self.slots, "!slow")

    def _use_rate(self, client: Client, node: Node, rng: random.Random) -> bool:
        return self._ask(client, node, rng.choice(self.keys), self.rate)

    def verify(self, crashes: int) -> None:
        """Even after a short round, both limits are first pressed hard."""
        peak = self.billing.take_peak(self.slots)
        peak = max(peak, self.world.until(f"all {SLOTS} slots can be used", self._fill_slots, 90))
        for node in self.world.all_nodes * (PER_MINUTE // 2):
            with contextlib.suppress(Unsent, NoAnswer):
                self._ask(self.world.client, node, self.keys[0], self.rate)
        if peak > SLOTS:
            self.problems.append(f"the provider had {peak} requests at once, and its concurrency is {SLOTS}")
        # A pause can delay a request that was admitted in the minute before, and a crash can forget a second.
        if (n := self.billing.busiest(self.rate, 59)) > PER_MINUTE + 2 + 4 * crashes:
            self.problems.append(f"the provider had {n} requests in a minute, and its rate is {PER_MINUTE}")

    def _fill_slots(self) -> int:
        """Returns how many requests the provider had at once, or 0 if slots stayed free."""
        def ask(node: Node) -> None:
            client = Client(self.world)
            with contextlib.suppress(Unsent, NoAnswer):
                self._ask(client, node, self.keys[0], self.slots, "!slow")
            client.close()

        node = random.choice(self.world.all_nodes)
        threads = [threading.Thread(target=ask, args=(node,)) for _ in range(2 * SLOTS)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        return peak if (peak := self.billing.take_peak(self.slots)) >= SLOTS else 0
