"""Runs the incidents of provider_faults.py side by side, each on a route of its own, and judges them as a client and a webhook
see them. providers.py is the command."""
import asyncio
import contextlib
import json
import os
import random
import ssl
import subprocess
import time
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass

from provider_faults import LAST_WORD, Call, Incident, Mock, Vendor, read_body, read_head, serve
from world import Failed, World, _free_ports

CALLERS = 4
RATE = 2.0  # Requests per second, for each incident.
PATIENCE_SECONDS = 30.0
WARM_SECONDS = 10.0
INCIDENT_SECONDS = 60.0
MOVED = 0.9
MOVE_SECONDS = 45.0
RETURN_SECONDS = 60.0
CLOSE_SECONDS = 150.0  # The longest wait for the closing event, from the recovery.
WINDOW_SECONDS = 10.0  # Shares of requests are measured over this time.
BACK_OF_HALF = 0.25  # A credential or target that had half of the requests is back with this share.

Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]


@dataclass
class Request:
    number: int
    at: float
    is_served: bool = False
    is_first_attempt: bool = False


class Gateways:
    """Clients that wait PATIENCE_SECONDS for a whole response, and never retry."""

    def __init__(self, world: World, secrets: list[str]) -> None:
        self.nodes, self.secrets, self.tls = world.nodes, secrets, world.client.tls
        self.random = random.Random(1)  # In a fixed order, the incidents would get in step with each other.
        self.idle: dict[tuple[str, int], list[Connection]] = defaultdict(list)

    async def send(self, route: str, request: Request, streams: bool) -> None:
        address = self.random.choice(self.nodes).gateway
        body = json.dumps({"model": route, "max_tokens": 200, "stream": streams,
                           "messages": [{"role": "user", "content": f"Request {request.number}"}]})
        idle, writer = self.idle[address], None
        while idle and idle[-1][0].at_eof():
            idle.pop()[1].transport.abort()
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):
            async with asyncio.timeout(PATIENCE_SECONDS):
                reader, writer = idle.pop() if idle else await asyncio.open_connection(*address, ssl=self.tls)
                writer.write(f"POST /v1/chat/completions HTTP/1.1\r\nhost: localhost\r\ncontent-length: {len(body)}\r\n"
                             f"authorization: Bearer {self.secrets[request.number % CALLERS]}\r\n\r\n{body}".encode())
                (_, status, *_), headers = await read_head(reader)
                request.is_served = LAST_WORD.encode() in await read_body(reader, headers) and status == "200"
                request.is_first_attempt = headers.get("x-quorate-attempts", "1") == "1"
                if headers.get("connection") != "close":
                    idle.append((reader, writer))
                    writer = None
        if writer:
            writer.transport.abort()


class Run:
    """One incident: its vendor, its requests, and the events that name its provider."""

    def __init__(self, incident: Incident, world: World) -> None:
        tls = None
        if incident.listener == "tls":
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(os.path.join(world.folder, "n1.pem"), os.path.join(world.folder, "n1.key"))
        self.incident, self.world, self.vendor = incident, world, Vendor(incident)
        self.mock = Mock(self.vendor.handle, tls, _free_ports(1)[0])
        self.provider = f"p-{incident.name}"
        self.requests: list[Request] = []
        self.events: list[str] = []

    def resource(self, second_key: str = "second-key") -> dict[str, object]:
        keys = ["first-key", second_key] if self.incident.part == "credential" else ["first-key"]
        return provider(self.provider, self.mock.url, keys, **({"ca": self.world.ca_file} if self.mock.tls else {}))

    @property
    def recovered(self) -> float:
        return self.vendor.ended + self.incident.fades_seconds

    async def fail(self) -> None:
        await asyncio.sleep(WARM_SECONDS)
        self.vendor.began = time.monotonic()
        if self.incident.listener == "closed":
            self.mock.close()
        elif self.incident.listener == "tls":
            await self.mock.listen(fails_handshakes=True)
        await asyncio.sleep(INCIDENT_SECONDS)
        if self.incident.listener:
            await self.mock.listen()
        if self.incident.replaces_key:
            await asyncio.to_thread(apply, self.world, [self.resource("new-second-key")])
        self.vendor.ended = time.monotonic()

    def is_over(self) -> bool:
        seconds = time.monotonic() - self.recovered
        is_closed = self.events.count("opened") == self.events.count("closed")
        return seconds > CLOSE_SECONDS or (seconds > PATIENCE_SECONDS and is_closed and self.returned_after() is not None)

    async def play(self, gateways: Gateways, offset: float) -> None:
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(self.fail())
            due = time.monotonic() + offset / RATE
            while len(self.requests) % 10 != 0 or not self.is_over():
                await asyncio.sleep(due - time.monotonic())
                due += 1 / RATE
                request = Request(len(self.requests), time.monotonic())
                self.requests.append(request)
                streams = self.incident.streams or request.number // CALLERS % 2 == 1
                tasks.create_task(gateways.send(self.incident.name, request, streams))

    def share(self, counts: Callable[[Request], bool], since: float, until: float) -> float:
        sent = [r for r in self.requests if since <= r.at < until]
        return sum(map(counts, sent)) / max(1, len(sent))

    def has_moved(self, r: Request) -> bool:
        """A refused connection reaches no mock, so the number of attempts must tell."""
        return r.is_served and r.is_first_attempt and r.number not in self.vendor.reached

    def is_back(self, r: Request) -> bool:
        return r.is_served and r.is_first_attempt and r.number in self.vendor.reached

    def moved_after(self) -> float | None:
        """The seconds until new requests moved, and stayed away for the rest of the incident."""
        began, ended = self.vendor.began, self.vendor.ended
        return next((r.at - began for r in self.requests if began <= r.at < ended - WINDOW_SECONDS and self.has_moved(r)
                     and min(self.share(self.has_moved, r.at, until) for until in (r.at + WINDOW_SECONDS, ended)) >= MOVED), None)

    def returned_after(self) -> float | None:
        least = BACK_OF_HALF if self.incident.part else MOVED
        last = self.requests[-1].at - WINDOW_SECONDS
        return next((r.at - self.recovered for r in self.requests if self.recovered <= r.at < last
                     and self.is_back(r) and self.share(self.is_back, r.at, r.at + WINDOW_SECONDS) >= least), None)

    def judge(self) -> tuple[str, list[str]]:
        """Returns its row of the table, and what is wrong."""
        moved, returned, began = self.moved_after(), self.returned_after(), self.vendor.began
        wrong = []
        if self.share(lambda r: r.is_served, 0, began - 1) < 1 or self.share(self.is_back, 0, began - 1) == 0:
            wrong.append("the route did not work before")
        if self.incident.must_move and (moved is None or moved > MOVE_SECONDS):
            wrong.append("traffic must move sooner")
        if returned is None or returned > RETURN_SECONDS:
            wrong += ["traffic must return sooner"] * self.incident.must_move
        allowed = [["opened", "closed"]] * (self.incident.name != "healthy") + [[]] * (not self.incident.must_move)
        if self.events not in allowed:
            wrong.append(f"its events are {self.events}")
        lost = self.share(lambda r: not r.is_served, began, self.vendor.ended)
        seconds = ["never" if s is None else f"{s:.0f} s" for s in (moved, returned)]
        return (f"{self.incident.name:<17}{lost:>5.0%}{seconds[0]:>8}{seconds[1]:>9}"
                f"{self.events.count('opened'):>8}{self.events.count('closed'):>8}"), wrong


def provider(name: str, url: str, keys: list[str], **more: str) -> dict[str, object]:
    return {"kind": "provider", "name": name, "spec": {
        "dialect": "openai", "base_url": f"{url}/v1", "reasoning_bounded": True,
        "api_keys": [{"value": k} for k in keys], **more}}


def apply(world: World, resources: list[dict[str, object]]) -> None:
    world.client.must(world.leader(), "POST", "apply", {"resources": resources})


def configure(world: World, runs: list[Run], spare: Mock, hook: Mock) -> list[str]:
    """Makes routes and teams with the shortcuts, as the guides do. Returns the callers' keys."""
    def ctl(*args: str) -> None:
        done = subprocess.run([os.path.join(os.path.dirname(world.program), "quoratectl"), *args], text=True, capture_output=True,
                              check=False, env={**os.environ, "QUORATE_ENDPOINT": "https://{}:{}".format(*world.leader().admin),
                                                "QUORATE_CACERT": world.ca_file,
                                                "QUORATE_TOKEN_FILE": os.path.join(world.folder, "admin.token")})
        if done.returncode != 0:
            raise Failed(f"quoratectl {' '.join(args)}: {done.stderr}")

    providers = [*(run.resource() for run in runs), *(provider(name, spare.url, ["key"]) for name in ("spare", "other-region"))]
    apply(world, [*providers, {"kind": "webhook", "name": "all", "spec": {"url": hook.url, "secret": {"value": "unused"}}},
                  *({"kind": "model", "name": f"{p['name']}/m", "spec": {"input_usd_per_mtok": 2.5, "output_usd_per_mtok": 10}}
                    for p in providers)])
    for run in runs:
        more = ["--target", "other-region/m"] * (run.incident.part == "region")
        ctl("route", "create", run.incident.name, "--target", f"{run.provider}/m", *more, "--fallback", "spare/m")
    for i in range(CALLERS):
        ctl("team", "create", f"caller-{i}", "--budget", "500usd/month")
    secrets = [world.client.must(world.leader(), "POST", "keys", {"team": f"caller-{i}"})["secret"] for i in range(CALLERS)]
    world.until("all nodes know the keys", lambda: all(
        world.client.api(n, "GET", "/v1/models", secrets[-1])[0] == 200 for n in world.nodes))
    return secrets


async def play(world: World, incidents: list[Incident]) -> int:
    """Prints the table, and returns the number of incidents that have failed."""
    runs, heard = [Run(incident, world) for incident in incidents], set()

    async def on_event(c: Call) -> None:
        # Delivery is at least once, so a receiver ignores an id that it has had.
        for run in runs:
            if c.body.get("provider") == run.provider and c.body["id"] not in heard:
                run.events.append(c.body["type"].rpartition(".")[2])
        heard.add(c.body["id"])
        c.reply(200, {})

    spare, hook = Mock(serve), Mock(on_event)
    mocks = [spare, hook, *(run.mock for run in runs)]
    for mock in mocks:
        await mock.listen()
    gateways = Gateways(world, await asyncio.to_thread(configure, world, runs, spare, hook))
    await asyncio.gather(*(run.play(gateways, i / len(runs)) for i, run in enumerate(runs)))
    for mock in mocks:
        mock.close()
    print(f"{'':8}{'INCIDENT':<17}{'LOST':>5}{'MOVED':>8}{'RETURNED':>9}{'OPENED':>8}{'CLOSED':>8}")
    verdicts = [run.judge() for run in runs]
    for row, wrong in verdicts:
        print(f"{'FAILED' if wrong else 'ok':<8}{row}  {'; '.join(wrong)}".rstrip(), flush=True)
    return sum(bool(wrong) for _, wrong in verdicts)
