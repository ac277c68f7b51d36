"""Starts real servers on loopback in a folder of their own, for script/bench and script/gate."""
import json
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple, NoReturn

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
UNVERIFIED = ssl.create_default_context()  # Our own certificates, on loopback.
UNVERIFIED.check_hostname = False
UNVERIFIED.verify_mode = ssl.CERT_NONE
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=UNVERIFIED))


def fail(text: str) -> NoReturn:
    sys.exit(f"{os.path.basename(sys.argv[0])}: {text}")


def free_ports(n: int) -> list[int]:
    """QUORATE_PORTS=FROM-TO in the environment: of these."""
    first, last = map(int, os.environ.get("QUORATE_PORTS", "0-0").split("-"))
    rest = iter(range(first, last + 1) if first else [0] * n)
    sockets: list[socket.socket] = []
    while len(sockets) < n:
        s = socket.socket()
        try:
            s.bind(("127.0.0.1", next(rest)))
            sockets.append(s)
        except OSError:  # Somebody has it.
            s.close()
        except StopIteration:
            fail("QUORATE_PORTS: too few of them are free")
    ports = [int(s.getsockname()[1]) for s in sockets]
    for s in sockets:
        s.close()
    return ports


def call(method: str, url: str, body: str | None = None, token: str | None = None, seconds: float = 20) -> str:
    headers = {"content-type": "application/json"}
    if token:
        headers["authorization"] = f"Bearer {token}"
    request = urllib.request.Request(url, data=body.encode() if body else None, headers=headers, method=method)
    try:
        with OPENER.open(request, timeout=seconds) as reply:
            return str(reply.read().decode())
    except urllib.error.HTTPError as e:
        e.msg += f": {e.read().decode()[:500]}"
        raise


def tree(pid: int) -> list[int]:
    """A process and its descendants."""
    with open(f"/proc/{pid}/task/{pid}/children", encoding="ascii") as f:
        return [pid] + [p for child in f.read().split() for p in tree(int(child))]


def cpu_ns(pid: int) -> int:
    """Of all its threads, those that have ended too: its processor clock (CPUCLOCK_SCHED of the kernel)."""
    return time.clock_gettime_ns((~pid << 3) | 2)


def memory(pids: list[int]) -> tuple[int, int]:
    """Resident KiB, and those that are no file's."""
    text = ""
    for pid in pids:
        with open(f"/proc/{pid}/status", encoding="ascii", errors="replace") as f:
            text += f.read()
    resident, own = (sum(map(int, re.findall(rf"^{name}:\s+(\d+)", text, re.MULTILINE))) for name in ("VmRSS", "RssAnon"))
    return resident, own


def build_program(name: str) -> str:
    """One of tests/bench; gives its file."""
    folder = os.path.join(ROOT, "build", "bench")
    for command in (["cmake", "--preset", "release", "-DQ_BENCH=ON", "-B", folder],
                    ["cmake", "--build", folder, "--target", name, "-j2"]):
        done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            fail(f"{' '.join(command)} failed: {done.stdout[-2000:]}{done.stderr[-2000:]}")
    return os.path.join(folder, "bin", name)


def build_vendor() -> None:
    """BENCH_VENDOR in the environment names a program to use instead."""
    if "BENCH_VENDOR" not in os.environ:
        build_program("bench_vendor")


def listens(port: int) -> bool:
    socket.create_connection(("127.0.0.1", port), 1).close()
    return True


class Node(NamedTuple):
    """A node of quorated that is ready."""

    process: subprocess.Popen[bytes]
    gateway: int
    admin: str  # URL of the API
    token: str

    def apply(self, resources: list[dict[str, Any]]) -> None:
        call("POST", f"{self.admin}/apply", json.dumps({"resources": resources}), self.token)

    def key(self, team: str) -> str:
        return str(json.loads(call("POST", f"{self.admin}/keys", json.dumps({"team": team}), self.token))["secret"])


class Servers:
    """Everything that was started here ends with stop()."""

    def __init__(self, folder: str) -> None:
        self.folder = folder
        self.processes: list[subprocess.Popen[bytes]] = []

    def path(self, *names: str) -> str:
        return os.path.join(self.folder, *names)

    def write(self, name: str, text: str) -> str:
        with open(self.path(name), "w", encoding="utf-8") as f:
            f.write(text)
        return self.path(name)

    def spawn(self, name: str, *command: str, env: dict[str, str] | None = None) -> subprocess.Popen[bytes]:
        with open(self.path(name + ".log"), "ab") as log:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=self.folder, env=env)
        self.processes.append(process)
        return process

    def end(self, process: subprocess.Popen[bytes]) -> None:
        """Waits until it has drained."""
        process.send_signal(signal.SIGTERM)
        process.wait(60)
        self.processes.remove(process)

    def stop(self) -> None:
        for p in self.processes:
            p.send_signal(signal.SIGTERM)
        for p in self.processes:
            try:
                p.wait(15)
            except subprocess.TimeoutExpired:
                p.kill()
                p.wait()

    def until(self, what: str, name: str, test: Callable[[], object], seconds: int = 60, pause: float = 0.05) -> None:
        """Waits for @test; @name is the server whose log tells why it did not come."""
        end = time.monotonic() + seconds
        while True:
            try:
                if test():
                    return
            except OSError:  # Not listening yet, or not ready: URLError is one too.
                pass
            if time.monotonic() > end:
                with open(self.path(name + ".log"), encoding="utf-8", errors="replace") as f:
                    fail(f"{what}: not within {seconds} s\n{f.read()[-2000:]}")
            time.sleep(pause)

    def openssl(self, *args: str) -> None:
        subprocess.run(("openssl",) + args, cwd=self.folder, check=True, capture_output=True)

    def certify(self, *names: str) -> None:
        """ca.pem, and NAME.pem and NAME.key of each."""
        self.openssl("ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", "ca.key")
        self.openssl("req", "-x509", "-new", "-key", "ca.key", "-subj", "/CN=bench", "-days", "999", "-out", "ca.pem",
                     "-addext", "keyUsage=critical,keyCertSign,cRLSign")
        for name in names:
            self.openssl("ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", f"{name}.key")
            self.openssl("req", "-new", "-key", f"{name}.key", "-subj", f"/CN={name}", "-out", f"{name}.csr")
            self.write("ext", f"subjectAltName=DNS:{name},DNS:localhost,IP:127.0.0.1\n"
                       "extendedKeyUsage=serverAuth,clientAuth\n")
            self.openssl("x509", "-req", "-in", f"{name}.csr", "-CA", "ca.pem", "-CAkey", "ca.key",
                         "-CAcreateserial", "-days", "999", "-extfile", "ext", "-out", f"{name}.pem")

    def vendor(self, whole: str, stream: str, gap_us: int) -> int:
        """The port of a provider with these two answers; build_vendor() has made it."""
        port = free_ports(1)[0]
        program = os.environ.get("BENCH_VENDOR", os.path.join(ROOT, "build", "bench", "bin", "bench_vendor"))
        self.spawn("vendor", program, str(port), self.write("whole", whole), self.write("stream", stream), str(gap_us))
        self.until("the upstream listens", "vendor", partial(listens, port))
        return port

    def nginx(self, workers: int, port: int, server: str, upstreams: dict[str, int]) -> subprocess.Popen[bytes]:
        """A plain reverse proxy. @server has its `listen` lines, one of them for @port; @upstreams maps paths to ports."""
        nginx = shutil.which("nginx", path=os.environ.get("PATH", "") + ":/usr/sbin") or fail("nginx is missing")
        temp = "".join(f"  {t}_temp_path {self.path(t)};\n" for t in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        pools = "".join(f"  upstream origin{p} {{ server 127.0.0.1:{p}; keepalive 1024; keepalive_requests 1000000000; }}\n"
                        for p in upstreams.values())
        locations = "".join(f"    location {path} {{ proxy_pass http://origin{p}; }}\n" for path, p in upstreams.items())
        conf = self.write("nginx.conf", f"""{"user root;" if os.geteuid() == 0 else ""}
daemon off;
worker_processes {workers};
pid {self.path("pid")};
error_log {self.path("nginx.log")} warn;
events {{ worker_connections 12288; }}
http {{
  access_log off;
  keepalive_requests 1000000000;
  client_max_body_size 4m;
  client_body_buffer_size 4m;
  proxy_http_version 1.1;
  proxy_set_header Connection '';
  proxy_buffering off;
{temp}{pools}
  server {{
{server}
{locations}  }}
}}
""")
        process = self.spawn("nginx", nginx, "-p", self.folder, "-c", conf)
        self.until("nginx listens", "nginx", partial(listens, port))
        return process

    def quorate(self, program: list[str], nodes: int = 1, workers: int = 1, tls: bool = False, more: str = "",
                memory_mib: int = 0) -> list[Node]:
        """A cluster. certify() has made n1, n2, ... and, for @tls, gateway. @more: lines of each node's configuration."""
        scheme = "https" if tls else "http"
        token = os.urandom(24).hex()
        self.write("admin.token", token)
        with open(self.path("master.key"), "wb") as f:
            f.write(os.urandom(32))
        ports = free_ports(3 * nodes)
        ready = []
        for i in range(nodes):
            name, (gateway, admin, peer) = f"n{i + 1}", ports[3 * i:3 * i + 3]
            cluster = f'{{join: ["127.0.0.1:{ports[2]}"]}}' if i else "{bootstrap: true}"
            conf = self.write(f"{name}.yaml", f"""name: {name}
region: local
data_dir: {name}-data
listen: {{gateway: "127.0.0.1:{gateway}", admin: "127.0.0.1:{admin}", peer: "127.0.0.1:{peer}"}}
{"tls: {cert: gateway.pem, key: gateway.key}" if tls else ""}
peer_tls: {{ca: ca.pem, cert: {name}.pem, key: {name}.key}}
cluster: {cluster}
admin_token_file: admin.token
master_key_file: master.key
workers: {workers}
raft: {{preset: lan}}
limits: {{lame_duck: 0s{f", memory: {memory_mib}MiB" if memory_mib else ""}}}
{more}
""")
            node = Node(self.spawn(name, *program, "--config", conf), gateway,
                        f"{scheme}://127.0.0.1:{admin}/admin/v1", token)
            self.until(f"{name} is ready", name, partial(call, "GET", f"{scheme}://127.0.0.1:{gateway}/readyz"))
            ready.append(node)
        return ready
