"""Plays an incident of provider_faults.py against any gateway, and measures it as its clients see it.

incidents.py does that with Quorate, and ../bench/outages.py with other gateways too."""
import asyncio
import contextlib
import json
import random
import ssl
import time
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field

from provider_faults import LAST_WORD, Incident, Mock, Vendor, read_body, read_head

CALLERS = 4
RATE = 2.0  # Requests per second.
WARM_SECONDS = 10.25  # The incident begins between two requests.
INCIDENT_SECONDS = 60.0
MOVED = 0.9
WINDOW_SECONDS = 10.0  # Shares of requests are measured over this time.
BACK_OF_HALF = 0.25  # A credential or target that had half of the requests is back with this share.

Address = tuple[str, int]
Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]


@dataclass
class Request:
    number: int
    at: float
    is_served: bool = False
    is_first_attempt: bool = False  # As far as the gateway tells.
    seconds: float = 0.0
    response: bytes = b""


@dataclass
class Clients:
    """They wait for a whole response, set no output limit, and never retry."""
    addresses: list[Address]
    model: str
    secrets: list[str]  # One for each caller.
    tls: ssl.SSLContext | None = None
    path: str = "/v1/chat/completions"
    idle: dict[Address, list[Connection]] = field(default_factory=lambda: defaultdict(list))

    async def send(self, request: Request, streams: bool, patience_seconds: float) -> None:
        # In a fixed order, nodes, callers and faults would get in step with each other.
        address = random.Random(f"{self.model} {request.number}").choice(self.addresses)
        body = json.dumps({"model": self.model, "messages": [{"role": "user", "content": f"Request {request.number}"}],
                           **({"stream": True, "stream_options": {"include_usage": True}} if streams else {})})
        idle, writer = self.idle[address], None
        while idle and idle[-1][0].at_eof():
            idle.pop()[1].transport.abort()
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):
            async with asyncio.timeout(patience_seconds):
                reader, writer = idle.pop() if idle else await asyncio.open_connection(*address, ssl=self.tls)
                writer.write(f"POST {self.path} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n"
                             f"authorization: Bearer {self.secrets[request.number % len(self.secrets)]}\r\n"
                             f"content-length: {len(body)}\r\n\r\n{body}".encode())
                (_, status, *_), headers = await read_head(reader)
                request.response = await read_body(reader, headers)
                request.is_served = LAST_WORD.encode() in request.response and status == "200"
                request.is_first_attempt = headers.get("x-quorate-attempts", "1") == "1"
                if headers.get("connection") != "close":
                    idle.append((reader, writer))
                    writer = None
        request.seconds = time.monotonic() - request.at
        if writer:
            writer.transport.abort()


class Run:
    """One incident: its vendors and its requests. It ends with the incident, unless a subclass decides otherwise."""

    def __init__(self, incident: Incident, port: int, tls: ssl.SSLContext) -> None:
        """The first target closes its `port` in some incidents, so that must not be one that the kernel hands out."""
        self.incident, self.vendor = incident, Vendor(incident)
        self.first = Mock(self.vendor.handle, tls if incident.listener == "tls" else None, port)
        self.fallback = Mock(self.vendor.handle_fallback)
        self.keys = ["first-key", "second-key"] if incident.part == "credential" else ["first-key"]
        self.requests: list[Request] = []
        self.counted = 0.0  # The USD that the gateway has counted in the end.

    @property
    def recovered(self) -> float:
        return self.vendor.ended + self.incident.fades_seconds

    async def listen(self) -> None:
        await self.first.listen()
        await self.fallback.listen()

    def close(self) -> None:
        self.first.close()
        self.fallback.close()

    async def fail(self) -> None:
        await asyncio.sleep(WARM_SECONDS)
        self.vendor.began = time.monotonic()
        if self.incident.listener == "closed":
            self.first.close()
        elif self.incident.listener == "tls":
            await self.first.listen(fails_handshakes=True)
        await asyncio.sleep(INCIDENT_SECONDS)
        await self.recover()
        self.vendor.ended = time.monotonic()

    async def recover(self) -> None:
        if self.incident.listener:
            await self.first.listen()

    def is_over(self) -> bool:
        return time.monotonic() > self.vendor.ended

    async def play(self, clients: Clients, delay_seconds: float = 0.0) -> None:
        await asyncio.sleep(delay_seconds)
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(self.fail())
            due = time.monotonic()
            while not self.is_over():
                request = Request(len(self.requests), time.monotonic())
                self.requests.append(request)
                streams = self.incident.streams or request.number // CALLERS % 2 == 1
                tasks.create_task(clients.send(request, streams, self.incident.patience_seconds))
                due += 1 / RATE
                await asyncio.sleep(due - time.monotonic())

    def share(self, counts: Callable[[Request], bool], since: float, until: float) -> float:
        sent = [r for r in self.requests if since <= r.at < until]
        return sum(map(counts, sent)) / max(1, len(sent))

    def has_moved(self, r: Request) -> bool:
        """A refused connection reaches no mock, so the number of attempts must tell."""
        return r.is_served and r.is_first_attempt and r.number not in self.vendor.reached

    def is_back(self, r: Request) -> bool:
        return r.is_served and r.is_first_attempt and r.number in self.vendor.reached

    def worked_before(self) -> bool:
        until = self.vendor.began - 1
        return self.share(lambda r: r.is_served, 0, until) == 1 and self.share(self.is_back, 0, until) > 0

    def lost(self) -> float:
        """The share of the incident's requests that got no whole response."""
        return self.share(lambda r: not r.is_served, self.vendor.began, self.vendor.ended)

    def longest_wait(self) -> float:
        """The most seconds that a served request of the incident took."""
        return max((r.seconds for r in self.requests if r.is_served and self.vendor.began <= r.at < self.vendor.ended), default=0)

    def moves(self) -> list[Request]:
        """The incident's requests from which new ones went elsewhere, at least for a while."""
        return [r for r in self.requests if self.vendor.began <= r.at < self.vendor.ended - WINDOW_SECONDS
                and self.has_moved(r) and self.share(self.has_moved, r.at, r.at + WINDOW_SECONDS) >= MOVED]

    def first_moved_after(self) -> float | None:
        return next((r.at - self.vendor.began for r in self.moves()), None)

    def moved_after(self) -> float | None:
        """The seconds until new requests moved, and stayed away for the rest of the incident."""
        return next((r.at - self.vendor.began for r in self.moves()
                     if self.share(self.has_moved, r.at, self.vendor.ended) >= MOVED), None)

    def returned_after(self) -> float | None:
        least = BACK_OF_HALF if self.incident.part else MOVED
        last = self.requests[-1].at - WINDOW_SECONDS
        return next((r.at - self.recovered for r in self.requests if self.recovered <= r.at < last
                     and self.is_back(r) and self.share(self.is_back, r.at, r.at + WINDOW_SECONDS) >= least), None)

    def timeline(self) -> str:
        """A line for each request and each call, in seconds since the incident began."""
        lines = [(r.at, f"request {r.number} {'served' if r.is_served else 'LOST'} after {r.seconds:.1f} s"
                  + ("" if r.is_served else f": {r.response[-700:]!r}")) for r in self.requests]
        lines += [(c.at, f"  {'count' if c.is_count else 'probe' if c.number is None else f'call {c.number}'} to "
                   f"{'the first target' if c.serial else 'the fallback'}, limit {c.output_limit}, billed {c.usd:.4f}")
                  for c in self.vendor.calls]
        return "".join(f"{at - self.vendor.began:6.1f} {text}\n" for at, text in sorted(lines))


def seconds_text(seconds: float | None) -> str:
    return "never" if seconds is None else f"{seconds:.0f} s"
