"""Faults that are aimed at customers' credit, at overdrafts and at the end of a month."""
from __future__ import annotations

import contextlib
import shutil
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

from api import Client, NoAnswer, Unsent
from billing import COST_PUSD, TOKENS
from exact import MAX_TOKENS, TERMS
from faults import Round, cut, fault, kill_and_run
from shop import FAILURES, QUICK_RELEASE, TOKEN_USD
from world import Failed, Node

SIX_MINUTES = 360
MONTHLY_REQUESTS = 8


def spend_all(x: Round, node: Node, customer: str) -> int:
    """Returns the status of the first refusal. Each request costs its bound, so no remainder is too small to spend."""
    for _ in range(100):
        if (status := x.shop.ask(x.world.client, node, customer, TOKENS)) != 200:
            return status
    raise Failed(f"{node.name} serves {customer} beyond the balance")


@contextlib.contextmanager
def open_request(x: Round, node: Node, customer: str, balance: str) -> Iterator[None]:
    """A new customer's request waits at the provider, and @node has reserved nearly the whole balance for it."""
    def ask() -> None:
        with contextlib.closing(Client(x.world)) as client:
            x.shop.ask(client, node, customer, int(Decimal(balance) / TOKEN_USD) - 10, script="!held", seconds=30)

    billing = x.shop.billing
    billing.gate.clear()
    x.shop.top_up(customer, balance)
    request = threading.Thread(target=ask)
    request.start()
    try:
        x.world.until("the provider has the request", lambda: billing.of(f"{x.shop.name}/{customer}"))
        yield
    finally:
        billing.gate.set()
        request.join()


@fault("late use of released credit", "network")
def late_use(x: Round) -> None:
    """A node that is cut off spends its lease, and after the release the customer spends the same credit elsewhere."""
    world, shop, node = x.world, x.shop, x.rng.choice(x.world.followers())
    balance = "0.03"
    with open_request(x, node, "late", balance):
        cut(x, node, x.others(node), True, True)
    spend_all(x, node, "late")
    world.until("the node is fenced", lambda: any(
        m["fenced"] for m in world.status(world.leader())["members"] if m["name"] == node.name), 120)
    shop.until_served("late", x.others(node), 60)
    # The node may have given up its lease at once. With no balance left, even its one open request is a loss.
    world.until("the balance is spent", lambda: spend_all(x, world.leader(), "late") == 402)
    if (served := shop.served(f"{shop.name}/late")) <= Decimal(balance):
        raise Failed(f"no credit was spent twice: {served} of {balance} USD was served")
    world.network.heal()
    world.until("the node has reported", lambda: not any(m["fenced"] for m in world.status(world.leader())["members"]))
    x.result = f"loss {shop.accounts()['late']['loss']}"


@fault("link flaps", stage="relays")
def link_flaps(x: Round) -> None:
    """A node with open requests is fenced. Its link returns twice for a moment, and its overdraft serves in between."""
    world, exact, node = x.world, x.exact, x.rng.choice(x.world.followers())
    assert exact is not None
    held = f"{exact.name}-held"

    def is_fenced() -> bool:
        return any(m["fenced"] for m in world.status(world.leader())["members"] if m["name"] == node.name)

    def cut_link() -> None:
        node.relay.is_closed = True
        node.relay.cut()

    exact.billing.gate.clear()
    with ThreadPoolExecutor(len(TERMS)) as pool:
        responses = [pool.submit(exact.ask, node, kind, f"!held {held}") for kind in TERMS]
        try:
            world.until("the provider has the requests", lambda: exact.billing.of(held) == len(TERMS) * COST_PUSD)
            x.mark()
            cut_link()
            world.until("the node is fenced", is_fenced, 120)
            for _ in range(2):
                node.relay.reset()
                time.sleep(x.seconds(0.5, 3))
                cut_link()
                if (status := exact.ask(node, "open", max_tokens=MAX_TOKENS)) != 200:
                    exact.problems.append(f"{node.name} responds with {status}, although its overdraft is not used up")
            node.relay.reset()
            world.until("the node has rejoined", lambda: not is_fenced())
        finally:
            exact.billing.gate.set()
    if (statuses := {r.result() for r in responses}) != {200}:
        raise Failed(f"requests that were open during the partition end with {statuses}")


def crash_under_request(x: Round, node: Node, customer: str) -> None:
    with open_request(x, node, customer, "1"):
        x.kill(node)


@fault("crash under a customer")
def crash_and_return(x: Round) -> None:
    node = x.any_node()
    crash_under_request(x, node, "unlucky")
    x.run(node)


@fault("provider fails")
def provider_fails(x: Round) -> None:
    """The provider drops a customer's large requests on every node, and then a node crashes."""
    x.shop.top_up("dropped", "5")
    for node in x.world.all_nodes:
        for script in FAILURES:
            x.world.until("the failure reaches the customer", lambda n=node, s=script: x.shop.ask(
                x.world.client, n, "dropped", 1000, stream=x.rng.random() < 0.5, script=s, seconds=30) == 502)
    kill_and_run(x, [x.any_node()])


@fault("lost for good")
def lost_for_good(x: Round) -> None:
    """With the default settings and no operator, the other nodes serve the customer in time."""
    node = x.any_node()
    x.shop.set_budget()
    crash_under_request(x, node, "stranded")
    x.shop.until_served("stranded", x.others(node), SIX_MINUTES)
    x.shop.set_budget(release_after=QUICK_RELEASE)
    x.world.configure(node, x.others(node))
    shutil.rmtree(node.data)
    x.is_disk_lost = True
    x.run(node)


def spend_month(x: Round, key: str, month: str) -> None:
    """Asks all nodes in turn for twice what a monthly budget allows."""
    body = {"model": f"bill/{x.shop.name}", "max_tokens": 10, "messages": [{"role": "user", "content": month}]}
    for node in x.world.all_nodes * (MONTHLY_REQUESTS // 2):
        with contextlib.suppress(Unsent, NoAnswer):
            x.world.client.api(node, "POST", "/v1/chat/completions", key, body)
    if not 0 < (n := x.shop.billing.of(month) // COST_PUSD) <= MONTHLY_REQUESTS:
        raise Failed(f"a monthly budget for {MONTHLY_REQUESTS} requests has served {n} in {month}")


@fault("month ends", "faketime", stage="month")
def month_ends(x: Round) -> None:
    """The leader is killed around midnight. The month that has ended never changes afterwards, on any node."""
    world, shop, team = x.world, x.shop, f"monthly{x.load.number}"

    def present() -> str:
        return world.client.must(world.leader(), "GET", "statements")["current_month"]

    def statements(node: Node) -> list[object]:
        queries = (f"budget={shop.name}", f"team={shop.name}", f"team={team}")
        return [world.client.must(node, "GET", f"statements?month={shop.first_month}&{query}")["items"] for query in queries]

    x.is_tainted = True  # The next round needs a month that has not ended.
    budget = {"match": {"team": team}, "unit": "usd", "limit": MONTHLY_REQUESTS * COST_PUSD / 10**12, "window": "month",
              "clamp": False}
    world.client.must(world.leader(), "POST", "apply", {"resources": [
        {"kind": "team", "name": team, "spec": {}}, {"kind": "budget", "name": team, "spec": budget}]})
    key = world.client.must(world.leader(), "POST", "keys", {"team": team})["secret"]
    spend_month(x, key, shop.first_month)
    world.set_clocks(seconds_to_month_end=4)
    time.sleep(x.rng.uniform(2, 5))
    kill_and_run(x, [world.leader()])
    world.until("the month has ended", lambda: present() != shop.first_month and all(world.is_ready(n) for n in world.all_nodes))
    spend_month(x, key, present())
    world.until("the month is closed", lambda: world.client.must(world.leader(), "POST", f"months/{shop.first_month}/close", {}))
    first = statements(world.leader())
    shop.top_up("ada", "1")
    kill_and_run(x, [x.any_node()])
    for node in world.all_nodes:
        if world.until(f"{node.name} has the statements", lambda n=node: statements(n)) != first:
            raise Failed(f"the statements of the ended month have changed on {node.name}")
