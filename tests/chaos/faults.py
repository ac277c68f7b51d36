"""The list of faults. Each is a function that is called while clients are at work: it injects, holds,
heals, and starts again what has ended. What must hold afterwards is checked by chaos.py."""
import math
import threading
import time

import history
from api import Client
from world import Failed

FAULTS: dict = {}
# A plain cluster, one behind relays, one shortly before the end of a month, and one of the previous release.
STAGES = ("cluster", "relays", "month", "previous")


def fault(name, *needs, stage="cluster"):
    """@needs: what the machine must have (see chaos.py)."""
    def enlist(function):
        function.name, function.needs, function.stage = name, needs, stage
        FAULTS[name] = function
        return function
    return enlist


class Round:
    """What a fault is given."""

    def __init__(self, world, load, shop, rng, options):
        self.world, self.load, self.rng, self.short = world, load, rng, options.short
        self.shop, self.program = shop, options.program
        self.exact = None  # The clients of exact.py, in a round about links.
        self.after_verify = []  # Clean-up that would hide a failure if it ran earlier.
        self.crashes = 0  # Node lives that ended without a farewell.
        self.result = ""  # What the node did, where there is a choice.
        self.notes = []
        self.injected = None  # Time of the fault.
        self.is_disk_lost = False  # With its journal: what it held is charged.
        self.is_tainted = False  # A disk may hold damage that nobody has come across yet.

    def any_node(self):
        return self.rng.choice(self.world.nodes)

    def seconds(self, low, high):
        """Short ones are as likely as long ones."""
        high = min(high, 2.5) if self.short else high
        return math.exp(self.rng.uniform(math.log(low), math.log(high)))

    def mark(self):
        if self.injected is None:
            self.injected = time.monotonic_ns()

    def kill(self, *nodes):
        self.mark()
        for n in nodes:
            if n.process is not None:
                self.crashes += 1
                self.world.kill(n)

    def run(self, *nodes):
        for n in nodes:
            if not n.is_up:
                self.world.run(n)

    def others(self, node):
        return [n for n in self.world.nodes if n is not node]

    def must_exit(self, node, since, words, seconds=10):
        """@node ends by itself with code 1, and its log says one of @words."""
        code = self.world.wait_exit(node, seconds)
        said = self.world.last_words(node, since)
        if code is None:
            raise Failed(f"{node.name} goes on")
        self.crashes += 1
        self.check_reason(node, code, said, words)
        return said

    def check_reason(self, node, code, said, words=()):
        if code != 1:
            raise Failed(f"{node.name} ended with {code}, expected 1 and a reason: {said}")
        if not said or (words and not any(w in said for w in words)):
            raise Failed(f"{node.name} ended without naming the reason: {said!r}")


# --- processes ---


def kill_and_run(x, nodes):
    x.kill(*nodes)
    time.sleep(x.seconds(0.1, 4))
    x.run(*nodes)


@fault("kill any")
def kill_any(x):
    kill_and_run(x, [x.any_node()])


@fault("kill leader")
def kill_leader(x):
    kill_and_run(x, [x.world.leader()])


@fault("kill gateway")
def kill_gateway(x):
    x.is_disk_lost = True  # A gateway has no journal, so the credit that it held stays charged.
    kill_and_run(x, x.world.gateways)


@fault("kill all")
def kill_all(x):
    kill_and_run(x, x.world.nodes)


def pause(x, node):
    """Calls that wait in the sleeper's sockets are answered when it wakes: none may see the past."""
    x.mark()
    node.process.send_signal(19)
    waiting = []
    try:
        time.sleep(x.seconds(0.1, 30))
        for name in x.load.histories:
            t = threading.Thread(target=read_at, args=(x, node, name))
            t.start()
            waiting.append(t)
        time.sleep(0.05)
    finally:
        node.process.send_signal(18)
    for t in waiting:
        t.join()


def read_at(x, node, name):
    client = Client(x.world)
    for _ in range(3):
        x.load.operate(client, node, history.READ, name, {}, "waker", 8)
    client.close()


@fault("pause any")
def pause_any(x):
    pause(x, x.any_node())


@fault("pause leader")
def pause_leader(x):
    pause(x, x.world.leader())


# --- the network ---


def cut(x, node, peers, hears, speaks):
    x.mark()
    x.world.network.cut(node.name, [p.name for p in peers], hears, speaks)


def cut_and_heal(x, node, peers, hears=True, speaks=True):
    cut(x, node, peers, hears, speaks)
    time.sleep(x.seconds(0.3, 10))
    x.world.network.heal()


@fault("cut off any", "network")
def cut_any(x):
    node = x.any_node()
    cut_and_heal(x, node, x.others(node))


@fault("cut off until noticed", "network")
def cut_until_noticed(x):
    """Both ends give up a link on which nothing is acknowledged, and there are new ones after the cut. TCP alone
    would try again as long after the cut as that has lasted, and an end that only listens would wait for ever."""
    world, node = x.world, x.any_node()
    cut(x, node, x.others(node), True, True)
    world.until("the links are given up", lambda: not any(
        m["connected"] for n in world.nodes for m in world.status(n)["members"]
        if n.name != m["name"] and node.name in (n.name, m["name"])))
    world.network.heal()
    world.until("all are linked, by new links alone", lambda: all(
        all(m["connected"] for m in world.status(n)["members"])
        and world.network.count_accepted(n.name, n.peer[1], [m.name for m in world.nodes]) == len(x.others(n))
        for n in world.nodes))


@fault("cut off until fenced", "network")
def cut_until_fenced(x):
    """The ledger gives up on a node that still serves from its credit, which must therefore stay charged."""
    world, node = x.world, x.rng.choice(x.world.followers())
    cut(x, node, x.others(node), True, True)
    world.until("the node is fenced", lambda: any(
        m["fenced"] for m in world.status(world.leader())["members"] if m["name"] == node.name), 120)
    time.sleep(x.seconds(1, 5))
    world.network.heal()


@fault("cut off gateway", "network")
def cut_gateway(x):
    cut_and_heal(x, x.world.gateways[0], x.world.nodes)


@fault("cut off leader", "network")
def cut_leader(x):
    node = x.world.leader()
    cut_and_heal(x, node, x.others(node))


@fault("leader is mute", "network")
def mute_leader(x):
    node = x.world.leader()
    cut_and_heal(x, node, x.others(node), hears=False)


@fault("leader is deaf", "network")
def deaf_leader(x):
    node = x.world.leader()
    cut_and_heal(x, node, x.others(node), speaks=False)


@fault("follower is mute", "network")
def mute_follower(x):
    node = x.rng.choice(x.world.followers())
    cut_and_heal(x, node, x.others(node), hears=False)


@fault("follower is deaf", "network")
def deaf_follower(x):
    node = x.rng.choice(x.world.followers())
    cut_and_heal(x, node, x.others(node), speaks=False)


@fault("one link cut", "network")
def cut_link(x):
    """Leader and one follower lose each other; both reach the third."""
    node = x.world.leader()
    cut_and_heal(x, node, [x.rng.choice(x.others(node))])


@fault("flapping", "network")
def flap(x):
    node = x.world.leader() if x.rng.random() < 0.5 else x.any_node()
    for _ in range(10):
        cut(x, node, x.others(node), True, True)
        time.sleep(0.2)
        x.world.network.heal()
        time.sleep(0.2)


@fault("cut off all", "network")
def cut_all(x):
    for node in x.world.nodes:
        cut(x, node, x.others(node), True, True)
    time.sleep(x.seconds(0.3, 10))
    x.world.network.heal()


# --- relays ---


def relays(x, **settings):
    x.mark()
    for n in x.world.nodes:
        n.relay.random = x.rng
        for name, value in settings.items():
            setattr(n.relay, name, value)


@fault("links delay 70 ms", stage="relays")
def relay_delay(x):
    relays(x, delay=(0.07, 0.01))
    time.sleep(x.seconds(1, 10))
    relays(x, delay=(0.0, 0.0))


@fault("links cut", stage="relays")
def relay_cut(x):
    x.mark()
    for _ in range(8):
        n = x.any_node()
        n.relay.is_closed = x.rng.random() < 0.3
        n.relay.cut()
        time.sleep(x.rng.uniform(0.05, 0.6))
        n.relay.reset()


@fault("links stall", stage="relays")
def relay_stall(x):
    node = x.world.leader() if x.rng.random() < 0.5 else x.any_node()
    x.mark()
    node.relay.is_held = True
    time.sleep(x.seconds(0.2, 10))
    node.relay.is_held = False
