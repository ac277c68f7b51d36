"""A network of its own for each node: a namespace, a cable to a bridge, and rules that cut cables.

All of it lives in a namespace of ours (chaos.py moves there first) and is gone when we are.
"""
import os
import socket
import subprocess

GATE = "198.18.7.1"  # Clients, billing and relays are here; 198.18.0.0/15 is for tests.
RULES = """
table ip chaos {
    set deaf_to { type ipv4_addr; }
    set mute_to { type ipv4_addr; }
    chain in { type filter hook input priority 0; ip saddr @deaf_to drop; }
    chain out { type filter hook output priority 0; ip daddr @mute_to drop; }
}
"""


def run(*args, text=None):
    done = subprocess.run(args, input=text, capture_output=True, text=True)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(args)}: {done.stderr.strip()}")
    return done.stdout


class Network:
    def __init__(self, names):
        self.addresses = {name: f"198.18.7.{11 + i}" for i, name in enumerate(names)}
        if not os.path.ismount("/run/netns"):  # Ours alone, on a mount that nobody outside sees.
            run("mount", "-t", "tmpfs", "none", "/run")
            os.mkdir("/run/netns")
            run("mount", "--bind", "/run/netns", "/run/netns")
        run("ip", "link", "add", "gate", "type", "bridge")
        run("ip", "addr", "add", f"{GATE}/24", "dev", "gate")
        run("ip", "link", "set", "gate", "up")
        for name in names:
            self._cable(name)

    def _cable(self, name):
        run("ip", "netns", "add", name)
        run("ip", "link", "add", f"to-{name}", "type", "veth", "peer", "name", "eth0", "netns", name)
        run("ip", "link", "set", f"to-{name}", "master", "gate", "up")
        inside = ["ip", "-n", name]
        run(*inside, "link", "set", "lo", "up")
        run(*inside, "addr", "add", f"{self.addresses[name]}/24", "dev", "eth0")
        run(*inside, "link", "set", "eth0", "up")
        self._nft(name, RULES)

    def _nft(self, name, text):
        run(*self.prefix(name), "nft", "-f", "-", text=text)

    def prefix(self, name):
        return ["nsenter", f"--net=/run/netns/{name}"]

    def cut(self, name, peers, hears=False, speaks=False):
        """@name loses what it @hears from and @speaks to @peers; clients still reach it."""
        many = ", ".join(self.addresses[p] for p in peers)
        text = f"add element ip chaos deaf_to {{ {many} }}\n" if hears else ""
        text += f"add element ip chaos mute_to {{ {many} }}\n" if speaks else ""
        self._nft(name, text)

    def limit(self, name, mbit):
        """What @name's cable carries each way, with 100 ms of it waiting in a queue; 0: all it can."""
        for at in ([*self.prefix(name), "tc", "qdisc"], ["tc", "qdisc"]):
            cable = "eth0" if len(at) > 2 else f"to-{name}"
            if mbit:
                run(*at, "replace", "dev", cable, "root", "tbf", "rate", f"{mbit}mbit", "burst", "64kb",
                    "latency", "100ms")
            else:
                run(*at, "del", "dev", cable, "root")

    def received(self, name):
        """Bytes that have come over @name's cable."""
        text = run(*self.prefix(name), "cat", "/proc/net/dev")
        return int(next(line for line in text.splitlines() if "eth0:" in line).split(":")[1].split()[0])

    def count_accepted(self, name, port, peers):
        """Open connections that came in at @port of @name from @peers."""
        sources = {socket.inet_aton(self.addresses[p])[::-1].hex().upper() for p in peers}
        rows = [line.split() for line in run(*self.prefix(name), "cat", "/proc/net/tcp").splitlines()[1:]]
        return sum(r[1].endswith(f":{port:04X}") and r[2].split(":")[0] in sources and r[3] == "01" for r in rows)

    def heal(self):
        for name in self.addresses:
            self._nft(name, "flush set ip chaos deaf_to\nflush set ip chaos mute_to\n")

    def stop(self):
        for name in self.addresses:
            run("ip", "netns", "del", name)
        run("ip", "link", "del", "gate")

