"""What the rows of script/bench wide are made of: a node, its interfaces, generated text, and the CPU time that they take."""
import contextlib
import http.client
import json
import os
import random
import resource
import string
import subprocess
import threading
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, NamedTuple

from servers import Node, Servers, call, cpu_ns, fail

PART = 2000  # Resources in one call while a node is filled.
CLIENTS = 16
IDLE_MS = 25  # Of CPU time in half a second.
Resource = tuple[str, str, dict[str, Any]]  # The kind, the name and the spec.


class Row(NamedTuple):
    name: str
    run: Callable[[World, int], object]  # All of it is timed, or what follows World.begin().
    flat: bool = False  # Its job is the same at both sizes.
    once: bool = False  # It changes the scene, or takes long.
    n: int = 0  # Its usual size and that size's unit, if they are not the scene's.
    unit: str = ""


class Scene(NamedTuple):
    name: str
    n: int  # The usual size.
    unit: str
    fill: Callable[[World, int], object]
    rows: tuple[Row, ...]
    needs_chdb: bool = False


def documents(items: Iterable[Resource]) -> list[dict[str, Any]]:
    return [{"kind": kind, "name": name, "spec": spec} for kind, name, spec in items]


def budget(name: str, team: str, **more: Any) -> Resource:
    return "budget", name, {"match": {"team": team}, "unit": "usd", "limit": 10**5, "window": {"every": "month"}, **more}


def chat(model: str = "sim/lorem", text: str = "Hello", **more: Any) -> dict[str, Any]:
    return {"model": model, "max_tokens": 5, "messages": [{"role": "user", "content": text}], **more}


class World:
    node: Node

    def __init__(self, folder: str, rng: random.Random, chdb: str) -> None:
        self.servers, self.rng, self.chdb = Servers(folder), rng, chdb
        self.vocabulary = [self.word() for _ in range(2000)]
        self.names: dict[str, str] = {}  # What the scene has made, for the {placeholders} of paths and commands.
        self.keys: list[str] = []
        self.key, self.began = "", 0.0
        self.local = threading.local()

    # --- time ---

    def now(self) -> float:
        """Returns the CPU time of running servers and of ended child processes, in milliseconds."""
        ended = resource.getrusage(resource.RUSAGE_CHILDREN)
        return sum(cpu_ns(p.pid) for p in self.servers.processes) / 1e6 + (ended.ru_utime + ended.ru_stime) * 1000

    def begin(self) -> None:
        self.began = self.now()

    def measure(self, row: Row, n: int) -> float:
        self.begin()
        row.run(self, n)
        return self.now() - self.began

    def rest(self) -> None:
        """Waits for background work, which would count for the next row."""
        for _ in range(600):
            before = self.now()
            time.sleep(0.1)
            if (self.now() - before) * 5 < IDLE_MS:
                return

    # --- input ---

    def word(self, letters: str = string.ascii_lowercase) -> str:
        return "".join(self.rng.choices(letters, k=self.rng.randint(5, 10)))

    def text(self, words: int) -> str:
        return " ".join(self.rng.choices(self.vocabulary, k=words))

    def file(self, items: Iterable[Resource]) -> str:
        return self.servers.write("cluster.yaml", "".join(f"---\n{json.dumps(item)}\n" for item in documents(items)))

    # --- servers ---

    def start(self, more: str = "", **team: Any) -> None:
        """Starts the node, with the team `main` and a key that has all of its rights."""
        self.servers.certify("n1", "n2")
        self.node = self.servers.quorate([os.environ["QUORATED"]], more=more, memory_mib=4096)[0]
        self.fill([("team", "main", team)])
        self.key = self.new_key("main", name="main", can=["read", "prompts"])

    def stop(self, kill: bool = False) -> None:
        if kill:
            time.sleep(0.1)  # The journal may lag by 20 ms, and no event signals its flush.
            self.node.process.kill()
        self.servers.end(self.node.process)
        self.local = threading.local()

    def spawn(self, name: str, gateway: int) -> subprocess.Popen[bytes]:
        process = self.servers.spawn(name, os.environ["QUORATED"], "--config", self.servers.path(f"{name}.yaml"))
        self.servers.until(f"{name} is ready", name, partial(call, "GET", f"http://127.0.0.1:{gateway}/readyz"), 300)
        return process

    def resume(self) -> None:
        self.node = self.node._replace(process=self.spawn("n1", self.node.gateway))

    def serve(self, respond: Callable[[str, bytes], bytes | None]) -> str:
        """Starts a service that responds to a path and a body with JSON or events, or hangs up. Returns its URL."""
        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_POST(self) -> None:
                body = respond(self.path, self.rfile.read(int(self.headers["content-length"])))
                self.close_connection = body is None
                if body is not None:
                    kind = b"application/json" if body.startswith(b"{") else b"text/event-stream"
                    with contextlib.suppress(ConnectionError):  # The loser of a race is cut off.
                        self.wfile.write(b"HTTP/1.1 200 OK\r\ncontent-type: %s\r\ncontent-length: %d\r\n\r\n%s"
                                         % (kind, len(body), body))

            def log_message(self, *_: Any) -> None:
                pass

        class Server(ThreadingHTTPServer):
            request_queue_size = 1024

            def handle_error(self, *_: Any) -> None:
                pass  # The node resets its idle connections when it stops.

        server = Server(("127.0.0.1", 0), Handler)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        return f"http://127.0.0.1:{server.server_port}"

    # --- interfaces ---

    def admin(self, path: str, body: object = None, method: str = "") -> Any:
        text = call(method or ("GET" if body is None else "POST"), f"{self.node.admin}/{path.format_map(self.names)}",
                    None if body is None else json.dumps(body), self.node.token, 300)
        result = json.loads(text)
        if result.get("partial") or result.get("incomplete"):
            fail(f"{path} is incomplete: {text[-300:]}")
        return result

    def metrics(self) -> dict[str, str]:
        text = call("GET", self.node.admin.removesuffix("/admin/v1") + "/metrics", token=self.node.token)
        return {name.removeprefix("quorate_"): value for name, _, value in (line.rpartition(" ") for line in text.splitlines())}

    def ask(self, path: str, body: object = None, key: str = "", status: int = 200, **headers: str) -> bytes:
        """Calls the gateway over this thread's connection."""
        if not hasattr(self.local, "link"):
            self.local.link = http.client.HTTPConnection("127.0.0.1", self.node.gateway, timeout=300)
        self.local.link.request(
            "GET" if body is None else "POST", path.format_map(self.names),
            body if body is None or isinstance(body, bytes) else json.dumps(body).encode(),
            {"authorization": f"Bearer {key or self.key}", "content-type": "application/json",
             **{name.replace("_", "-"): value for name, value in headers.items()}})
        response = self.local.link.getresponse()
        text: bytes = response.read()
        self.local.id = response.getheader("x-request-id")
        if response.status // 100 != status // 100:
            fail(f"{path}: {response.status} {text[:500]!r}")
        return text

    def complete(self, body: object = None, **more: Any) -> bytes:
        return self.ask("/v1/chat/completions", body or chat(), **more)

    def ctl(self, line: str) -> str:
        done = subprocess.run([str(Path(os.environ["QUORATED"]).with_name("quoratectl")), *line.format_map(self.names).split(),
                               "--endpoint", self.node.admin.removesuffix("/admin/v1"), "--token-file", "admin.token"],
                              capture_output=True, text=True, check=False, cwd=self.servers.folder)
        if done.returncode != 0:
            fail(f"quoratectl {line}: {(done.stdout + done.stderr)[-1000:]}")
        return done.stdout

    def new_key(self, team: str, **more: Any) -> str:
        """The worker takes changes in order, so it has all earlier ones once it knows this key."""
        key = str(self.admin("keys", {"team": team, **more})["secret"])
        self.servers.until("the key is known", "n1",
                           partial(call, "GET", f"http://127.0.0.1:{self.node.gateway}/v1/models", token=key))
        return key

    def fill(self, items: Iterable[Resource]) -> None:
        some = documents(items)
        for at in range(0, len(some), PART):
            self.keys += [k["secret"] for k in self.admin("apply", {"resources": some[at:at + PART]}).get("keys", [])]
        self.new_key("main")

    def crowd(self, n: int, one: Callable[[int], object], clients: int = CLIENTS) -> None:
        with ThreadPoolExecutor(clients) as pool:
            list(pool.map(one, range(n)))

    def until(self, what: str, test: Callable[[], object]) -> None:
        """Asks seldom, because asking may count as the node's work."""
        self.servers.until(what, "n1", test, 600, 0.5)


# --- the usual kinds of row ---

def command(line: str, name: str = "", **how: Any) -> Row:
    return Row(name or line, lambda w, _: w.ctl(line), **how)


def admin(name: str, path: str, body: object = None, **how: Any) -> Row:
    return Row(name, lambda w, _: w.admin(path, body), **how)


def page(name: str, path: str, has: str) -> Row:
    """A read with a key at the gateway, or else from the admin API, that costs the same at any size and has the text @has."""
    def run(w: World, _: int) -> None:
        text = w.ask(path).decode() if path.startswith("/") else json.dumps(w.admin(path))
        if has.format_map(w.names) not in text:
            fail(f"{path} lacks {has}: {text[:500]}")
    return Row(name, run, flat=True)
