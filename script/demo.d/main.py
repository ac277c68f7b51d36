"""Stages the failures of script/demo, checks each one's outcome, and compares the providers' bill with the budget."""
import argparse
import contextlib
import json
import math
import signal
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from decimal import Decimal
from pathlib import Path

from clients import BROKEN, MESSAGES, REFUSED, SERVED, USERS, Clients
from cluster import Cluster, Failure, Node
from provider import Provider

LIMIT = Decimal(5)
PROMPT_USD = Decimal("0.001")  # More than one prompt costs, and a tenth of a response.
PATIENCE_SECONDS = 90

# Signals are only noted, so that they cannot interrupt a node's start or the cleanup.
signals: list[int] = []


def wait_for[T](what: str, condition: Callable[[], T | None]) -> T:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not signals:
        if value := condition():
            return value
        if time.monotonic() > deadline:
            raise Failure(f"waited {PATIENCE_SECONDS} seconds for {what}")
        time.sleep(0.02)
    raise Failure("interrupted")


def count_without_probes(requests: list[dict]) -> int:
    return sum(request["messages"] == MESSAGES for request in requests)


class Demo:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.primary, self.backup = self.providers = Provider("primary", 2, 12), Provider("backup", 3, 15)
        for each in self.providers:
            # Without a vendor, an address on this machine is taken for an own server, whose queue gets more patience.
            cluster.ctl(f"provider add {each.name} --url {each.url} --prices openai "
                        f"--price {each.input_price}/{each.output_price}")
        cluster.ctl("route create chat --target primary/alpha --fallback backup/beta")
        # A daily budget would reset during a demo at midnight.
        cluster.ctl(f"team create agents --budget {LIMIT}usd/once")
        key = json.loads(cluster.ctl("key create --team agents --name demo -o json"))["secret"]
        wait_for("all nodes to accept the API key", lambda: cluster.accepts(key))
        self.started = time.monotonic()
        self.clients = Clients(cluster.nodes, key)
        self.results = self.clients.results

    def bill(self) -> Decimal:
        return self.primary.bill + self.backup.bill

    def report(self, event: str) -> None:
        print(f"{time.monotonic() - self.started:5.1f} s  {self.bill():4.2f} USD  {event}")

    def nodes_with(self, outcome: str, since: int) -> set[Node]:
        return {result.node for result in self.results[since:] if result.outcome == outcome}

    def start_traffic(self) -> None:
        print("\n   TIME    BILLED")
        self.clients.start()
        self.report(f"{len(USERS)} parallel clients stream through all nodes, under one budget of {LIMIT} USD.")
        wait_for("every node to serve", lambda: self.nodes_with(SERVED, 0) == set(self.cluster.nodes))
        wait_for("a tenth of the budget to be spent", lambda: self.bill() >= LIMIT / 10)

    def stop_traffic(self) -> None:
        self.clients.stopping.set()
        wait_for("the last responses", lambda: not any(thread.is_alive() for thread in self.clients.threads))

    def hung_calls(self) -> int:
        return count_without_probes(self.primary.hung)

    def hang_provider(self) -> None:
        self.primary.working.clear()
        self.report("The primary provider hangs: it accepts calls, and never responds.")
        since = len(self.results)
        wait_for("responses during the outage", lambda: len(self.results) >= since + 4 * len(USERS))
        # The provider still hangs, so each waiting client must get its response from the backup.
        self.stop_traffic()
        moved = [result for result in self.results[since:] if result.model == "beta"]
        if not moved:
            raise Failure(f"requests did not fail over: the backup served 0 of {len(self.results) - since}")
        self.report(f"{self.hung_calls()} late requests were also sent to the backup. It has served {len(moved)}, "
                    f"each within {math.ceil(max(result.seconds for result in moved))} s.")

    def check_losses(self) -> None:
        """Compares the budget with the bill while no request is in flight."""
        self.primary.working.set()
        self.report("The primary provider recovers, and drops the calls that hung.")
        if lost := [result.outcome for result in self.results if result.outcome != SERVED]:
            raise Failure(f"{len(lost)} requests were lost in the outage: {', '.join(sorted(set(lost)))}")
        self.report(f"No request is lost: clients sent {len(self.results)}, without retries, and all were served.")
        # A call that has lost its race gets a row of its own when it ends.
        wait_for("every call to be logged", lambda: self.logged()[0] >= len(self.results) + self.hung_calls())
        prompts = PROMPT_USD * self.hung_calls()
        wait_for("the budget to count every call", lambda: self.certain() >= max(self.logged()[1], self.bill() - prompts))
        counted, bill = self.certain(), self.bill()
        if counted > bill + prompts:
            raise Failure(f"money was lost in the outage: the budget counts {counted} USD for a bill of {bill} USD")
        self.report(f"The hung calls might be billed, so the budget counts their worst case: "
                    f"{Decimal(self.budget()['doubt']):.2f} USD of doubt.")
        self.cluster.ctl("budget resolve --doubt --reason outage")
        self.report(f"No money is lost: they were free, and after `budget resolve --doubt` it counts {self.counted():.2f} USD.")

    def resume_traffic(self) -> None:
        def primary_serves() -> bool:
            self.results.append(self.clients.send(USERS[0], self.cluster.nodes[0]))
            return self.results[-1].model == "alpha"

        # All clients together could spend the budget before a slow recovery has ended.
        wait_for("the primary provider to serve", primary_serves)
        self.clients.start()
        self.report("Traffic returns to the primary provider.")
        wait_for("a third of the budget to be spent", lambda: self.bill() >= LIMIT / 3)

    def kill_leader(self) -> Node:
        old = wait_for("a leader", lambda: self.cluster.leader(self.cluster.nodes[0]))
        others = [node for node in self.cluster.nodes if node != old]
        wait_for("streams on the leader", lambda: list(self.clients.streaming.values()).count(old) >= 3)
        self.cluster.kill(old)
        self.report(f"The leader, {old}, is killed with SIGKILL.")
        new = wait_for("a new leader", lambda: node if (node := self.cluster.leader(others[0])) != old else None)
        self.report(f"{new} is the new leader.")
        since = len(self.results)
        wait_for("both other nodes to serve", lambda: self.nodes_with(SERVED, since + 3 * len(USERS)) >= set(others))
        served = sum(result.outcome == SERVED for result in self.results[since:])
        broken = sum(result.outcome == BROKEN and result.node == old for result in self.results)
        if not broken:
            raise Failure("no request was in flight when the leader was killed")
        self.report(f"{broken} streams broke with {old.name}. The other nodes have served {served} requests since.")
        return old

    def restart(self, node: Node) -> None:
        self.cluster.start()
        self.report(f"{node} has restarted and rejoined.")

    def exhaust_budget(self) -> None:
        def all_refuse() -> bool:
            latest = self.results[-2 * len(USERS):]
            return {(result.node, result.outcome) for result in latest} == {(node, REFUSED) for node in self.cluster.nodes}

        wait_for("three quarters of the budget to be spent", lambda: self.bill() >= LIMIT * 3 / 4)
        self.report("Three quarters of the budget are spent. The clients keep sending.")
        wait_for("every node to refuse requests", lambda: all_refuse() or self.bill() > LIMIT)
        if self.bill() <= LIMIT:
            self.report(f"The budget has run out. Every node returns {REFUSED}.")
        self.stop_traffic()

    def budget(self) -> dict[str, str]:
        [status] = json.loads(self.cluster.ctl("budget status -o json"))
        return status

    def counted(self) -> Decimal:
        return Decimal(self.budget()["spent"])

    def certain(self) -> Decimal:
        status = self.budget()
        return Decimal(status["spent"]) - Decimal(status["doubt"])

    def logged(self) -> tuple[int, Decimal]:
        """Returns the number and the cost of the team's rows in the request log, with those of lost races."""
        output = self.cluster.ctl("query requests team=agents name!=internal --measure count,sum(cost) -o json")
        [group] = json.loads(output)
        return group["count"], Decimal(group["sum(cost)"])

    def compare_bill(self) -> None:
        outcomes = Counter(result.outcome for result in self.results)
        print(f"\nRequests: {outcomes.pop(SERVED)} served, {outcomes.pop(BROKEN)} broken, {outcomes.pop(REFUSED, 0)} refused")
        for error, count in outcomes.items():
            print(f"{count} more ended with {error}")
        bill, requests = self.bill(), count_without_probes(self.primary.billed + self.backup.billed)
        if bill > LIMIT:
            raise Failure(f"the providers billed {bill} USD, which exceeds the limit of {LIMIT} USD")
        wait_for(f"Quorate to count the {bill} USD that the providers billed", lambda: self.counted() >= bill)
        print(f"Counted by Quorate   {self.counted():.4f} USD, with the worst case of the broken streams")
        print(f"Providers' own bill  {bill:.4f} USD for {requests} requests, including the broken streams")
        print(f"Limit                {LIMIT:.4f} USD. The budget held, and {100 * bill / LIMIT:.1f} % of it was used.")

    def run(self) -> None:
        try:
            self.start_traffic()
            self.hang_provider()
            self.check_losses()
            self.resume_traffic()
            self.restart(self.kill_leader())
            self.exhaust_budget()
        finally:
            self.clients.stopping.set()
            self.primary.working.set()  # A node that stops would wait for the calls that hang.
        self.compare_bill()


def show(cluster: Cluster, keep_open: bool) -> None:
    print(f"Starting the nodes {', '.join(map(str, cluster.nodes))} and two simulated providers on this machine.")
    cluster.start()
    Demo(cluster).run()
    if keep_open:
        print(f"\nDashboard: {cluster.link}\nPress Ctrl-C to stop the demo and delete its data.")
        while not signals:
            time.sleep(0.2)


def stop(cluster: Cluster) -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    if signals:
        with contextlib.suppress(OSError):  # The terminal or the reader of a pipe may be gone.
            print("\nStopping the nodes.")
    try:
        cluster.stop()
    except Failure as error:
        sys.exit(f"script/demo: the nodes may still be running: {error}")


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("quorated", type=Path)
    parser.add_argument("--base-port", type=int)
    parser.add_argument("--exit", action="store_true")
    options = parser.parse_args()
    for each in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT):
        signal.signal(each, lambda number, _: signals.append(number))
    try:
        with tempfile.TemporaryDirectory(prefix="quorate-demo-") as directory:
            cluster = Cluster(options.quorated.resolve(), Path(directory).resolve(), options.base_port)
            try:
                show(cluster, keep_open=not options.exit)
            finally:
                stop(cluster)
    except (Failure, OSError) as error:
        if signals:
            return 128 + signals[0]
        print(f"script/demo: FAILED: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
