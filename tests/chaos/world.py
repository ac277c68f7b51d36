"""A real cluster: certificates, configuration, processes; on networks and disks of its own where the
machine allows it, else on loopback and in plain folders."""
import calendar
import contextlib
import json
import os
import random
import shutil
import signal
import socket
import subprocess
import time

from api import Client, NoAnswer, Unsent
from disk import Volume
from net import GATE, Network
from relay import Relay

READY_SECONDS = 60
FAKETIME = "/usr/lib/{}-linux-gnu/faketime/libfaketimeMT.so.1"


class Failed(Exception):
    """What must hold does not."""


def faketime_library():
    path = FAKETIME.format(os.uname().machine)
    return path if os.path.exists(path) else None


def faketime_env(path):
    """The environment of a node whose wall clock is off by what the file @path says."""
    return {"LD_PRELOAD": faketime_library(), "FAKETIME_TIMESTAMP_FILE": path, "FAKETIME_CACHE_DURATION": "1",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1", "FAKETIME_DONT_RESET": "1", "NO_FAKE_STAT": "1",
            "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}


class Node:
    def __init__(self, name, folder, host, ports):
        self.name, self.folder = name, folder
        self.gateway, self.admin, self.peer = ((host, p) for p in ports)
        self.advertise = self.peer
        self.process = None
        self.round_log = 0  # Where the log of this round begins.
        self.region = "local"
        self.volume = None
        self.life = 0  # Counts starts.
        self.relay = None
        self.program = None
        self.is_gateway = False

    @property
    def data(self):
        return os.path.join(self.folder, "disk", "data")

    @property
    def log(self):
        return os.path.join(self.folder, "log")

    @property
    def is_up(self):
        return self.process is not None and self.process.poll() is None

    def log_size(self):
        return os.path.getsize(self.log) if os.path.exists(self.log) else 0

    def log_since(self, at):
        with open(self.log, encoding="utf-8", errors="replace") as f:
            f.seek(at)
            return f.read()


class World:
    def __init__(self, folder, program, nodes=3, preset="lan", network=True, volumes="ext4", relays=False,
                 regions=(), gateways=0):
        self.folder, self.program = folder, program
        self.token = "chaos-admin-token-0123456789"
        self.ca_file = os.path.join(folder, "ca.pem")
        os.makedirs(folder)
        self.names = [f"n{i + 1}" for i in range(nodes + gateways)]
        self.network = Network(self.names) if network else None
        self.host = GATE if network else "127.0.0.1"
        self.ports = [] if network else _free_ports(3 * len(self.names))
        self.all_nodes = [self._node(n) for n in self.names]
        self.nodes, self.gateways = self.all_nodes[:nodes], self.all_nodes[nodes:]  # Most faults hit the servers.
        for n in self.all_nodes:
            n.program, n.is_gateway = program, n in self.gateways
        for n, region in zip(self.nodes, regions):
            n.region = region
        for n in self.all_nodes:
            if volumes and not n.is_gateway:
                n.volume = Volume(os.path.join(n.folder, "disk"), volumes)
            else:
                os.makedirs(os.path.join(n.folder, "disk"))
            if relays and not n.is_gateway:
                n.relay = Relay(self.host, n.peer)
                n.advertise = n.relay.address
        self._certify()
        self.preset = preset
        for n in self.nodes:
            self.configure(n, [] if n is self.nodes[0] else self.nodes[:1])
        for n in self.gateways:
            self.configure(n, self.nodes)
        self.client = Client(self)
        self.clock_offset, self.clock_env = 0, {}

    # --- making ---

    def _node(self, name):
        folder = os.path.join(self.folder, name)
        os.makedirs(folder)
        if self.network:
            return Node(name, folder, self.network.addresses[name], (8443, 8444, 8445))
        return Node(name, folder, "127.0.0.1", self.ports[3 * int(name[1:]) - 3:][:3])

    def _certify(self):
        """Valid since three days ago, so that a clock that is a day late still accepts them."""
        env = dict(os.environ)
        if faketime_library():
            env.update(LD_PRELOAD=faketime_library(), FAKETIME="-3d")

        def openssl(*args):
            subprocess.run(["openssl", *args], cwd=self.folder, check=True, stderr=subprocess.DEVNULL, env=env)

        openssl("ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", "ca.key")
        openssl("req", "-x509", "-new", "-key", "ca.key", "-subj", "/CN=chaos-ca", "-days", "60", "-out", "ca.pem",
                "-addext", "keyUsage=critical,keyCertSign,cRLSign")
        for n in self.all_nodes:
            identity = "quorate-gateway" if n.is_gateway else n.name
            with open(os.path.join(self.folder, "ext"), "w", encoding="utf-8") as f:
                f.write(f"subjectAltName=DNS:{identity},DNS:localhost,IP:127.0.0.1,IP:{n.gateway[0]}\n"
                        "extendedKeyUsage=serverAuth,clientAuth\n")
            openssl("ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", f"{n.name}.key")
            openssl("req", "-new", "-key", f"{n.name}.key", "-subj", f"/CN={identity}", "-out", f"{n.name}.csr")
            openssl("x509", "-req", "-in", f"{n.name}.csr", "-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial",
                    "-days", "60", "-extfile", "ext", "-out", f"{n.name}.pem")
        for name, content in (("admin.token", self.token.encode()), ("master.key", bytes([7]) * 32)):
            with open(os.path.join(self.folder, name), "wb") as f:
                f.write(content)

    def configure(self, n, join):
        """@join: the members that it asks to let it in; none: it begins a cluster."""
        def at(address):
            return f'"{address[0]}:{address[1]}"'

        cluster = f"{{join: [{', '.join(at(m.advertise) for m in join)}]}}" if join else "{bootstrap: true}"
        peer = "" if n.is_gateway else f", peer: {at(n.peer)}"
        role = "role: gateway" if n.is_gateway else f"advertise: {{peer: {at(n.advertise)}}}"
        with open(os.path.join(n.folder, "quorated.yaml"), "w", encoding="utf-8") as f:
            f.write(f"""name: {n.name}
region: {n.region}
data_dir: disk/data
listen: {{gateway: {at(n.gateway)}, admin: {at(n.admin)}{peer}}}
{role}
tls: {{cert: ../{n.name}.pem, key: ../{n.name}.key}}
peer_tls: {{ca: ../ca.pem, cert: ../{n.name}.pem, key: ../{n.name}.key}}
cluster: {cluster}
admin_token_file: ../admin.token
master_key_file: ../master.key
workers: 1
raft: {{preset: {self.preset}}}
""")

    def set_clocks(self, seconds_to_month_end):
        """Puts the clocks of all nodes shortly before the end of the month. The first call must precede start()."""
        year, month = time.gmtime(time.time() + self.clock_offset)[:2]
        end = calendar.timegm((year + month // 12, month % 12 + 1, 1, 0, 0, 0))
        self.clock_offset = end - seconds_to_month_end - int(time.time())
        path = os.path.join(self.folder, "clock")
        with open(path + ".new", "w", encoding="utf-8") as f:
            f.write(f"{self.clock_offset:+d}\n")
        os.rename(path + ".new", path)
        self.clock_env = faketime_env(path)

    # --- processes ---

    def run(self, n, env=None, args=(), wrapper=(), stderr=None):
        prefix = self.network.prefix(n.name) if self.network else []
        command = [*prefix, *wrapper, n.program, "--config", os.path.join(n.folder, "quorated.yaml"), *args]
        with open(n.log, "ab") as log:
            n.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=stderr or log,
                                         env={**os.environ, **self.clock_env, **(env or {})}, start_new_session=True)
        n.life += 1

    def kill(self, n, signo=signal.SIGKILL):
        """Ends it and gives its exit code."""
        if n.process is None:
            return None
        n.process.send_signal(signo)
        n.process.send_signal(signal.SIGCONT)
        try:
            return n.process.wait(READY_SECONDS)
        except subprocess.TimeoutExpired:
            raise Failed(f"{n.name} has not stopped after {READY_SECONDS} s") from None

    def wait_exit(self, n, seconds):
        """Its exit code, or None when it goes on."""
        try:
            return n.process.wait(seconds)
        except subprocess.TimeoutExpired:
            return None

    def start(self):
        for n in self.all_nodes:
            self.run(n)
        self.until("the cluster is ready", lambda: all(self.is_ready(n) for n in self.all_nodes))
        self.until("all are voters", lambda: sum(
            m["role"] == "voter" for m in self.status(self.leader())["members"]) == min(3, len(self.nodes)))

    def stop(self):
        for n in self.all_nodes:
            if n.is_up:
                self.kill(n)
            if n.relay:
                n.relay.stop()
        self.client.close()
        for n in self.nodes:
            if n.volume:
                n.volume.unmount()
        if self.network:
            self.network.stop()

    # --- looking ---

    def until(self, what, check, seconds=READY_SECONDS):
        end = time.monotonic() + seconds
        while True:
            try:
                value = check()
                if value:
                    return value
                why = ""
            except (Unsent, NoAnswer, RuntimeError, LookupError) as e:
                why = f" ({e})"
            if time.monotonic() > end:
                raise Failed(f"{what}: not within {seconds:.0f} s{why}")
            time.sleep(0.05)

    def is_ready(self, n):
        if not n.is_up:
            raise RuntimeError(f"{n.name} has ended: {self.last_words(n)}")
        answer = self.client.open(n.gateway, "GET", "/readyz", None, {}, 1.0)
        self.client.read(n.gateway, answer)
        return answer.status == 200

    def has_all_copies(self):
        """Whether the cluster could lose another disk: three healthy voters, and no copy waiting for repair."""
        expected = {"quorate_cluster_voters_healthy": 3, "quorate_records_under_replicated": 0,
                    "quorate_authored_incomplete": 0}
        for n in self.nodes:
            text = self.client.read(n.admin, self.client.open(n.admin, "GET", "/metrics", None, {}, 2.0)).decode()
            for name, _, value in (line.partition(" ") for line in text.splitlines()):
                if name in expected and float(value) != expected[name]:
                    raise RuntimeError(f"{n.name} reports {name} {value}")
        return True

    def status(self, n):
        return self.client.must(n, "GET", "cluster", seconds=1.0)

    def find_leader(self):
        """The node that says of itself that it leads, in the highest term; None."""
        best = None
        for n in self.nodes:
            try:
                s = self.status(n) if n.is_up else None
            except (Unsent, NoAnswer, RuntimeError):
                continue
            if s and s["leader"] == n.name and (best is None or s["term"] > best[0]):
                best = (s["term"], n)
        return best[1] if best else None

    def until_all_features(self):
        def are_on():
            status = self.status(self.leader())
            return status["feature_level"] == status["feature_level_known"]

        self.until("all features are on", are_on)

    def leader(self):
        return self.until("a leader", self.find_leader)

    def followers(self):
        leader = self.leader()
        return [n for n in self.nodes if n is not leader]

    def last_words(self, n, since=None):
        """The last line of the log that is an error, short; of this round unless told otherwise."""
        for line in reversed(n.log_since(n.round_log if since is None else since).splitlines()):
            try:
                entry = json.loads(line)
            except ValueError:
                if "ERROR" in line or "Assert" in line or "error" in line:
                    return line[:300]
                continue
            if entry.get("level") in ("error", "fatal"):
                return " ".join(str(v) for k, v in entry.items() if k not in ("ts", "time", "level"))[:400]
        return ""

    def equal_states(self, after, seconds=30):
        """Waits until all nodes have told the hash of one entry above @after; raises when they differ."""
        told = {n.name: {} for n in self.nodes}

        def check():
            for n in self.nodes:
                s = self.status(n)
                told[n.name][s["hash_index"]] = s["hash"]
            common = set.intersection(*(set(t) for t in told.values()))
            common = [i for i in common if i > after]
            for i in common:
                hashes = {name: t[i] for name, t in told.items()}
                if len(set(hashes.values())) > 1:
                    raise Failed(f"the states after entry {i} differ: {hashes}")
            return bool(common)

        self.until("all nodes tell the hash of one entry", check, seconds)


def _free_ports(n):
    """Below the range from which the kernel takes ports by itself, so that they stay free."""
    ports = []
    while len(ports) < n:
        port = random.randrange(12000, 32000)
        with contextlib.suppress(OSError):
            socket.create_server(("127.0.0.1", port)).close()
            if port not in ports:
                ports.append(port)
    return ports


def remove(folder):
    shutil.rmtree(folder, ignore_errors=True)
