"""A shop that sells prepaid credit during a round: its payments, its customers, and what their accounts must show afterwards."""
from __future__ import annotations

import json
import random
import threading
import time
from collections import Counter
from decimal import Decimal
from http.client import HTTPException

from api import Client, NoAnswer, Unsent
from billing import COST_PUSD, TOKENS, Billing
from tenant import Clients
from world import Failed, Node, World

TOKEN_USD = Decimal("0.000125")  # What a customer pays for an output token: 100 USD a million, plus 25 %.
PRICE = 10 * TOKEN_USD
MAX_TOKENS = 50
CHILD_USD = 3 * PRICE
RICH = ("ada", "bob", "impatient")  # Their credit outlasts a round. The last one hangs up on streams.
POOR = ("cy", "dee")
QUICK_RELEASE = "10s"  # Only the fault "lost for good" waits as long as the default does.
SERVED_SECONDS = 90
FAILURES = ("!reset", "!proxy")


class Shop(Clients):
    """Everything that the customers of one round paid, received and cut off."""

    def __init__(self, world: World, billing: Billing, number: int, seed: str) -> None:
        super().__init__(world, seed)
        self.billing, self.name = billing, f"shop{number}"
        self.lock = threading.Lock()
        self.sent: dict[str, dict[str, str]] = {}  # Entries by id, whether or not a response came.
        self.acknowledged: set[str] = set()
        self.received: Counter[str] = Counter()  # Responses of which some content arrived.
        self.cut_off: dict[str, Decimal] = Counter()  # The bounds of requests that the customer abandoned.
        self.children: list[str] = []
        self.writers = (self._buy, self._buy, self._pay, self._delegate)

    def prepare(self) -> None:
        world, leader = self.world, self.world.leader()
        world.until_all_features()
        self.first_month = world.client.must(leader, "GET", "statements")["current_month"]
        price = {"input_usd_per_mtok": 0, "output_usd_per_mtok": 100, "max_output_tokens": 1000000}
        world.client.must(leader, "POST", "apply", {"resources": [
            {"kind": "team", "name": self.name, "spec": {}},
            {"kind": "model", "name": f"bill/{self.name}", "spec": price},
            {"kind": "ratecard", "name": self.name, "spec": {"match": {"team": self.name}, "markup_percent": 25}}]})
        self.set_budget(release_after=QUICK_RELEASE)
        self.key = world.client.must(leader, "POST", "keys", {"team": self.name, "can": ["delegate"]})["secret"]
        for customer in RICH + POOR:
            self.top_up(customer, "10" if customer in RICH else "0.02")
        for node in world.all_nodes:
            world.until(f"{node.name} serves a customer", lambda n=node: self.ask(world.client, n, RICH[0]) == 200)

    def set_budget(self, **settings: str) -> None:
        spec = {"match": {"team": self.name}, "each": "user", "prepaid": True, "clamp": False, **settings}
        world = self.world
        world.until("the budget is set", lambda: world.client.must(world.leader(), "PUT", f"budgets/{self.name}", spec))

    # --- payments ---

    def top_up(self, customer: str, amount: str) -> None:
        entry = self._new_entry("top_up", customer, amount)
        self.world.until(f"{customer} has paid", lambda: self._book(self.world.client, self.world.leader(), entry))

    def _new_entry(self, kind: str, customer: str, amount: str) -> dict[str, str]:
        with self.lock:
            name = f"{self.name}-{len(self.sent)}"
            self.sent[name] = {"id": name, "type": kind, "budget": self.name, "customer": customer, "amount": amount}
            return self.sent[name]

    def _book(self, client: Client, node: Node, entry: dict[str, str]) -> bool:
        is_known = entry["id"] in self.acknowledged
        status, response = client.admin(node, "POST", "credit/entries", entry)
        if status < 300 and is_known and not response["repeated"]:
            self.problems.append(f"the payment {entry['id']} was acknowledged, and is booked again")
        if status < 300:
            self.acknowledged.add(entry["id"])
        return status < 300

    def _pay(self, client: Client, node: Node, rng: random.Random) -> bool:
        """A payment system sends each entry twice, to any node."""
        entry = self._new_entry("refund" if rng.random() < 0.25 else "top_up", rng.choice(POOR), "0.004")
        self._book(client, node, entry)
        return self._book(client, rng.choice(self.world.all_nodes), entry)

    # --- requests ---

    def ask(self, client: Client, node: Node, customer: str, max_tokens: int = MAX_TOKENS, *, stream: bool = False,
            child: dict[str, str] | None = None, script: str = "", seconds: float = 2.5) -> int:
        """Returns the status, or 0 without one. @script tells the provider how to behave."""
        accounts = f"{self.name}/{customer}" + (f" {child['id']}" if child else "")
        if script in FAILURES:  # The provider's bill for these is the shop's own cost.
            accounts = ""
        body = {"model": f"bill/{self.name}", "max_tokens": max_tokens, "stream": stream,
                "messages": [{"role": "user", "content": f"{accounts} {script}"}]}
        headers = {"authorization": f"Bearer {child['key'] if child else self.key}", "content-type": "application/json",
                   "x-quorate-user": customer}
        status, data, hangs_up = 0, b"", stream and customer == "impatient"
        try:
            response = client.open(node.gateway, "POST", "/v1/chat/completions", json.dumps(body), headers, seconds)
            status, data = response.status, response.read1(4096)
            if hangs_up:
                client.drop(node.gateway)
            else:
                data += client.read(node.gateway, response)
        except Unsent:
            return 0
        except (NoAnswer, OSError, HTTPException) as e:
            client.drop(node.gateway)
            hangs_up = hangs_up or isinstance(e.__cause__ or e, TimeoutError)
        with self.lock:
            if hangs_up:
                self.cut_off[customer] += max_tokens * TOKEN_USD
            elif status == 200:
                self.received[customer] += 1
        if status == 402 and customer in RICH:
            self.problems.append(f"{customer} has credit, and is told to pay: {data[:200]!r}")
        return status

    def _buy(self, client: Client, node: Node, rng: random.Random) -> bool:
        return self.ask(client, node, rng.choice(RICH + POOR), stream=rng.random() < 0.5) == 200

    def _delegate(self, client: Client, node: Node, rng: random.Random) -> bool:
        """A child key asks for three times its amount, on all nodes. Each request costs its bound, so none is left over."""
        terms = {"amount": f"{CHILD_USD}usd", "clamp": False, "set_aside": rng.random() < 0.3}
        status, child = client.api(node, "POST", "/v1/quorate/keys", self.key, terms)
        if status >= 300:
            return False
        self.children.append(child["id"])
        for _ in range(3 * int(CHILD_USD / PRICE)):
            if not self.over.wait(0.05):
                self.ask(client, rng.choice(self.world.all_nodes), "bob", TOKENS, child=child)
        return client.api(node, "DELETE", f"/v1/quorate/keys/{child['id']}", self.key)[0] < 300

    # --- the verdict ---

    def accounts(self) -> dict[str, dict[str, Decimal]]:
        items = self.world.client.must(self.world.leader(), "GET", f"credit/accounts?budget={self.name}")["items"]
        names = ("credit", "charges", "unconfirmed", "presumed", "balance", "released", "loss", "pending")
        return {a["customer"]: {name: Decimal(a[name]) for name in names} for a in items}

    def served(self, account: str) -> Decimal:
        return self.billing.of(account) // COST_PUSD * PRICE

    def verify(self) -> None:
        if (most := max(map(self.served, self.children), default=0)) > CHILD_USD:
            raise Failed(f"a child key of {CHILD_USD} USD was served for {most}")
        paid = self._payments()
        self.world.until("the customers' accounts are right", lambda: self._check_accounts(paid), 30)
        for customer in self.accounts():
            self.until_served(customer, self.world.all_nodes, SERVED_SECONDS)
        self.world.until("the customers' statements are right", self._check_statements, 30)

    def _payments(self) -> dict[str, Decimal]:
        entries = self.world.client.must(self.world.leader(), "GET", f"credit/entries?budget={self.name}")["items"]
        booked = {entry["id"] for entry in entries} & set(self.sent)
        if lost := self.acknowledged - booked:
            raise Failed(f"{len(lost)} acknowledged payments are lost, such as {min(lost)}")
        paid: dict[str, Decimal] = Counter()
        for entry in (self.sent[name] for name in booked):
            paid[entry["customer"]] += Decimal(entry["amount"]) * (1 if entry["type"] == "top_up" else -1)
        return paid

    def _check_accounts(self, paid: dict[str, Decimal]) -> bool:
        for customer, a in self.accounts().items():
            served = self.served(f"{self.name}/{customer}")
            owed = self.received[customer] * PRICE + self.cut_off[customer]
            covered = a["charges"] + a["pending"] + a["presumed"] + a["released"] + a["loss"]
            rules = {
                f"has paid {paid[customer]}, which is not the credit": a["credit"] == paid[customer],
                "has a negative balance": a["balance"] >= 0,
                "has amounts that do not add up": a["credit"] == a["charges"] + a["presumed"] + a["balance"],
                f"was served for {served}, which is not covered": served <= covered,
                f"pays for more than the {served} that was served": a["charges"] - a["unconfirmed"] <= served,
                f"pays for more than the {owed} that they received or cut off": a["charges"] <= owed}
            if broken := [rule for rule, holds in rules.items() if not holds]:
                raise RuntimeError(f"{customer} {', and '.join(broken)}: { {name: str(v) for name, v in a.items()} }")
        return True

    def until_served(self, customer: str, nodes: list[Node], seconds: float) -> None:
        """The request needs nearly all that the customer has not spent, so nothing may stay withheld."""
        def is_served() -> bool:
            a = self.accounts()[customer]
            tokens = int((a["credit"] - a["charges"] - a["pending"]) / TOKEN_USD) - MAX_TOKENS // 2
            if tokens < MAX_TOKENS or (status := self.ask(self.world.client, random.choice(nodes), customer, tokens)) == 200:
                return True
            if status == 402 and self.accounts()[customer] == a:
                raise Failed(f"{customer} has credit, and is told to pay")
            time.sleep(1)
            raise RuntimeError(f"status {status}, with {a['presumed']} USD presumed")

        self.world.until(f"{customer} has a balance, and is served", is_served, seconds)

    def _check_statements(self) -> bool:
        world, leader = self.world, self.world.leader()
        present = world.client.must(leader, "GET", "statements")["current_month"]
        items = [s for month in sorted({self.first_month, present})
                 for s in world.client.must(leader, "GET", f"statements?budget={self.name}&month={month}")["items"]]
        for customer, a in self.accounts().items():
            own = [s for s in items if s["customer"] == customer]
            if (total := sum(Decimal(s["total_usd"]) for s in own)) != a["charges"]:
                raise RuntimeError(f"the statements of {customer} add up to {total}, and the charges are {a['charges']}")
            if len(own) > 1 and (closing := own[0]["closing_usd"]) != own[1]["opening_usd"]:
                raise RuntimeError(f"{customer} closes a month with {closing}, and opens the next with {own[1]['opening_usd']}")
        return True
