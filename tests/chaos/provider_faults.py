"""A mock vendor, its bill, and the ways in which it has a bad day. bad_day.py plays them against a gateway.

The bill is an assumption: nothing for a hang, a reset or the vendor's own error page; the prompt and the output that was sent for
a broken stream; and the whole output limit where the model keeps running."""
import asyncio
import contextlib
import json
import re
import socket
import ssl
import struct
import time
from collections import defaultdict
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any

MODEL = "gpt-6.3-astra"
INPUT_USD, OUTPUT_USD = 8e-6, 40e-6  # Its list prices for a token.
OUTPUT_TOKENS_MAX = 128_000
PROMPT_TOKENS = 10
TOKENS = 40  # Of an ordinary response.
LAST_WORD = "Done"
TLS_HANDSHAKE_FAILURE = bytes([21, 3, 3, 0, 2, 2, 40])
OVERLOADED = {"error": {"type": "server_error", "message": "The server is overloaded. Please try again later."}}


async def read_head(reader: asyncio.StreamReader) -> tuple[list[str], dict[str, str]]:
    """Returns the words of the first line, and the headers."""
    first, *lines = (await reader.readuntil(b"\r\n\r\n")).decode("latin-1").strip().split("\r\n")
    return first.split(), {name.lower(): value.strip() for name, _, value in (line.partition(":") for line in lines)}


async def read_body(reader: asyncio.StreamReader, headers: dict[str, str]) -> bytes:
    if headers.get("transfer-encoding") != "chunked":
        return await reader.readexactly(int(headers.get("content-length", 0)))
    body = b""
    while size := int(await reader.readuntil(b"\r\n"), 16):
        body += (await reader.readexactly(size + 2))[:-2]
    while await reader.readuntil(b"\r\n") != b"\r\n":
        pass  # These are trailers.
    return body


@dataclass
class Call:
    """A request that a mock has got, and the means to respond."""
    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter
    headers: dict[str, str]
    body: dict[str, Any]
    is_count: bool = False  # It asks for the size of a prompt, which is free.
    at: float = field(default_factory=time.monotonic)
    serial: int = 0  # Among the calls of a first target, from 1.
    billed_tokens: int | None = None  # Of output. With None, the prompt is free too.

    @property
    def streams(self) -> bool:
        return bool(self.body.get("stream"))

    @property
    def number(self) -> int | None:
        """That of the client's request. The gateway's own probes have none."""
        found = re.search(r"Request (\d+)", str(self.body.get("messages")))
        return int(found[1]) if found else None

    @property
    def output_limit(self) -> int:
        return self.body.get("max_tokens") or self.body.get("max_completion_tokens") or OUTPUT_TOKENS_MAX

    @property
    def usd(self) -> float:
        return 0 if self.billed_tokens is None else PROMPT_TOKENS * INPUT_USD + self.billed_tokens * OUTPUT_USD

    async def pause(self, seconds: float | None) -> None:
        """Waits, and ends the call if the gateway closes the connection meanwhile."""
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(self.reader.read(1), seconds)
            raise ConnectionError

    def reply(self, status: int, body: object, more: str = "") -> None:
        kind, text = ("text/html", body) if isinstance(body, str) else ("application/json", json.dumps(body))
        head = f"HTTP/1.1 {status} X\r\ncontent-type: {kind}\r\ncontent-length: {len(text)}\r\n{more}"
        self.writer.write(f"{head}\r\n{text}".encode())

    def begin(self) -> None:
        kind = "text/event-stream" if self.streams else "application/json"
        self.writer.write(f"HTTP/1.1 200 OK\r\ncontent-type: {kind}\r\ntransfer-encoding: chunked\r\n\r\n".encode())

    def chunk(self, text: str) -> None:
        self.writer.write(f"{len(text):x}\r\n{text}\r\n".encode())

    def event(self, data: object) -> None:
        self.chunk(f"data: {json.dumps(data)}\n\n")

    def say(self, text: str, member: str = "content") -> None:
        self.billed_tokens = (self.billed_tokens or 0) + len(text.split())
        self.event(self.envelope([{"index": 0, "delta": {"role": "assistant", member: text}}]))

    def envelope(self, choices: list[object]) -> dict[str, object]:
        kind = "chat.completion.chunk" if self.streams else "chat.completion"
        return {"id": "c", "object": kind, "created": 1, "model": MODEL, "choices": choices}

    def finish(self, text: str | None, tokens: int) -> None:
        """Ends the response with `text`, or without any choice. A stream must have begun."""
        message = {"role": "assistant", "content": text}
        choice = {"index": 0, "delta" if self.streams else "message": message, "finish_reason": "stop"}
        choices: list[object] = [] if text is None else [choice]
        usage = {"prompt_tokens": PROMPT_TOKENS, "completion_tokens": tokens, "total_tokens": PROMPT_TOKENS + tokens}
        self.billed_tokens = tokens
        if self.is_count:
            self.reply(200, {"input_tokens": PROMPT_TOKENS})
        elif self.streams:
            self.event(self.envelope(choices))
            self.event(self.envelope([]) | {"usage": usage})
            self.chunk("data: [DONE]\n\n")
            self.chunk("")
        else:
            self.reply(200, self.envelope(choices) | {"usage": usage})


Fault = Callable[[Call], Awaitable[None]]


async def serve(c: Call) -> None:
    await c.pause(0.1)
    if c.streams:
        c.begin()
        c.say("word " * (TOKENS // 2))
    await c.pause(0.2)
    c.finish("word " * (TOKENS // 2 - 1) + LAST_WORD, min(TOKENS, c.output_limit))


async def hang(c: Call) -> None:
    await c.pause(None)


async def keep_alive(c: Call) -> None:
    c.begin()
    while True:
        c.chunk(": ping\n\n" if c.streams else "\n")
        await c.pause(5)


def late(seconds: float, probe_seconds: float) -> Fault:
    async def fault(c: Call) -> None:
        await c.pause(probe_seconds if c.number is None else seconds)
        await serve(c)
    return fault


def after_a_token(then: Fault, otherwise: Fault, member: str = "content") -> Fault:
    """`otherwise` is how the same fault looks without streaming."""
    async def fault(c: Call) -> None:
        if c.streams:
            c.begin()
            c.say("word ", member)
            await c.pause(0.2)
        await (then if c.streams else otherwise)(c)
    return fault


async def trickle(c: Call) -> None:
    tokens = min(TOKENS, c.output_limit)
    if c.streams:
        c.begin()
    for _ in range(tokens - 1):
        if c.streams:
            c.say("word ")
        await c.pause(4)
    c.finish(LAST_WORD, tokens)


def status(code: int, body: object, more: str = "", seconds: float = 0.02) -> Fault:
    async def fault(c: Call) -> None:
        await c.pause(seconds)
        c.reply(code, body, more)
    return fault


async def error_event(c: Call) -> None:
    c.event(OVERLOADED)
    c.chunk("")


async def error_first(c: Call) -> None:
    if c.streams:
        c.begin()
    await (error_event if c.streams else status(503, OVERLOADED))(c)


async def reset(c: Call) -> None:
    c.writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    raise ConnectionError


def empty(text: str | None) -> Fault:
    async def fault(c: Call) -> None:
        if c.streams:
            c.begin()
        c.finish(text, 0)
    return fault


def runs_on(then: Fault) -> Fault:
    """The model writes up to its output limit and is billed, whatever the gateway gets. A probe is quick."""
    async def fault(c: Call) -> None:
        if c.number is None:
            await serve(c)
        else:
            c.billed_tokens = c.output_limit
            await then(c)
    return fault


def late_and_long(seconds: float) -> Fault:
    """Every call, a probe too, uses its whole output limit, and is billed even if the gateway has closed it."""
    async def fault(c: Call) -> None:
        c.billed_tokens = c.output_limit
        await c.pause(seconds)
        if c.streams:
            c.begin()
        c.finish(LAST_WORD, c.output_limit)
    return fault


def is_among(share: float, n: int) -> bool:
    """Selects `share` of all numbers, evenly and in no step with the callers or the nodes."""
    return n * 0.6180339887 % 1 < share


def some(share: float, then: Fault) -> Fault:
    async def fault(c: Call) -> None:
        await (then if is_among(share, c.serial) else serve)(c)
    return fault


async def some_long_jobs(c: Call) -> None:
    """The same requests take long at every vendor."""
    await (late(20, 0) if is_among(0.2, c.number or 1) else serve)(c)


def one_at_a_time(seconds: float) -> Fault:
    locks: dict[object, asyncio.Lock] = defaultdict(asyncio.Lock)  # Several servers can have this fault.

    async def fault(c: Call) -> None:
        async with locks[c.writer.get_extra_info("sockname")]:
            await c.pause(seconds)
        await serve(c)
    return fault


@dataclass
class Incident:
    name: str
    fault: Fault = serve
    must_move: bool = True  # The first target loses at least a third of its requests.
    streams: bool = False  # All requests are streams, instead of every other one.
    # "credential": it hits one of two credentials. "region": it hits one of two equal targets.
    part: str = ""
    replaces_key: bool = False  # It ends when the operator replaces the credential.
    listener: str = ""  # "closed", or "tls" if handshakes fail.
    fades_seconds: float = 0.0  # After its end, ever fewer calls fail for this long.
    hits_all: bool = True  # It affects every call of its target, and probes too.
    patience_seconds: float = 30.0  # How long a client waits for a whole response.
    may_lose: bool = True  # Clients may lose requests.
    fallback: Fault | None = serve  # What the fallback does meanwhile, if there is one.
    # If the vendor bills calls that it has lost: how many times its limit a budget may be billed.
    billed_limits: float = 0.0


def error(kind: str, message: str) -> dict[str, object]:
    return {"error": {"type": kind, "code": kind, "message": message}}


TIMEOUT_PAGE = status(504, "<html><body><h1>504 Gateway Time-out</h1></body></html>", seconds=15)
RATE_LIMIT = error("rate_limit_exceeded", "Rate limit reached for requests")
INCIDENTS = [
    Incident("silence", hang),
    Incident("silence-patient", hang, patience_seconds=60, may_lose=False),
    Incident("keep-alives", keep_alive, streams=True),
    Incident("late", late(40, 40)),
    Incident("late-quick-probe", late(40, 4), hits_all=False),
    Incident("hangs-30", some(0.3, hang), must_move=False, hits_all=False),
    Incident("hangs-80", some(0.8, hang), hits_all=False),
    Incident("stalls", after_a_token(hang, hang), streams=True),
    Incident("trickles", trickle, streams=True),
    Incident("overloaded-30", some(0.3, status(503, OVERLOADED)), must_move=False, hits_all=False),
    Incident("error-event", error_first, streams=True),
    Incident("late-error-event", after_a_token(error_event, status(500, OVERLOADED)), streams=True),
    Incident("reasoning-breaks", after_a_token(reset, reset, "reasoning_content"), streams=True, may_lose=False),
    Incident("cut-30", some(0.3, after_a_token(reset, reset)), must_move=False, streams=True, hits_all=False),
    Incident("key-revoked", status(401, error("invalid_api_key", "Incorrect API key provided")),
             part="credential", replaces_key=True, hits_all=False),
    Incident("key-hangs", hang, part="credential", hits_all=False),
    Incident("region", status(503, OVERLOADED), part="region"),
    Incident("tls", listener="tls"),
    Incident("refused", listener="closed"),
    Incident("resets", reset),
    Incident("resets-10", some(0.1, reset), must_move=False, hits_all=False),
    Incident("timeout-page", TIMEOUT_PAGE),
    Incident("html", status(200, "<html><body>We are down for maintenance.</body></html>")),
    Incident("no-choices", empty(None)),
    Incident("empty-text", empty("")),
    Incident("slow-recovery", status(500, OVERLOADED), fades_seconds=20),
    Incident("429-retry-after", status(429, RATE_LIMIT, "retry-after: 20\r\n")),
    Incident("429", status(429, RATE_LIMIT)),
    Incident("400-30", some(0.3, status(400, error("invalid_request_error", "Invalid request."))), must_move=False,
             hits_all=False),
    Incident("over-capacity", one_at_a_time(1.0), must_move=False, hits_all=False),
    Incident("long-jobs-cut", some(0.1, runs_on(TIMEOUT_PAGE)), must_move=False, billed_limits=1),
    Incident("all-jobs-cut", runs_on(TIMEOUT_PAGE), must_move=False, fallback=None, billed_limits=1),
    Incident("billed-late", late_and_long(40), must_move=False, fallback=late_and_long(0.3), billed_limits=1),
    Incident("billed-late-alone", late_and_long(40), must_move=False, fallback=None, billed_limits=1),
    Incident("billed-later", late_and_long(100), must_move=False, fallback=late_and_long(0.3), billed_limits=1),
    Incident("billed-later-alone", late_and_long(100), must_move=False, fallback=None, billed_limits=1),
    Incident("healthy-long-jobs", some_long_jobs, must_move=False, fallback=some_long_jobs, may_lose=False, hits_all=False),
    Incident("healthy", must_move=False, may_lose=False),
]


@dataclass
class Mock:
    """An HTTP server on loopback that gives each POST to `handle`."""
    handle: Fault
    tls: ssl.SSLContext | None = None
    port: int = 0
    server: asyncio.Server | None = None
    writers: set[asyncio.StreamWriter] = field(default_factory=set)

    @property
    def url(self) -> str:
        return f"{'https' if self.tls else 'http'}://127.0.0.1:{self.port}"

    async def listen(self, fails_handshakes: bool = False) -> None:
        self.close()
        self.server = await asyncio.start_server(self.refuse if fails_handshakes else self.converse, "127.0.0.1", self.port,
                                                 ssl=None if fails_handshakes else self.tls)
        self.port = self.server.sockets[0].getsockname()[1]

    def close(self) -> None:
        if self.server:
            self.server.close()
        for writer in self.writers:
            writer.transport.abort()

    async def refuse(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(OSError):
            await reader.read(4096)
            writer.write(TLS_HANDSHAKE_FAILURE)
        writer.close()

    async def converse(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.writers.add(writer)
        with contextlib.suppress(OSError, asyncio.IncompleteReadError, asyncio.CancelledError):
            while True:
                (method, path, *_), headers = await read_head(reader)
                body = json.loads(await read_body(reader, headers) or "{}")
                call = Call(reader, writer, headers, body, path.endswith("_tokens"))
                if method == "POST":
                    await self.handle(call)
                else:
                    call.reply(200, {"data": []})
        self.writers.discard(writer)
        writer.transport.abort()


@dataclass
class Vendor:
    """The first target of one incident, and its fallback."""
    incident: Incident
    began: float = float("inf")
    ended: float = float("inf")
    reached: set[int] = field(default_factory=set)  # The requests that came to the part that fails.
    calls: list[Call] = field(default_factory=list)
    serial: int = 0

    @property
    def bill(self) -> float:
        """The USD that both have billed for the clients' requests."""
        return sum(c.usd for c in self.calls if c.number is not None)

    async def handle(self, c: Call) -> None:
        now, incident = time.monotonic(), self.incident
        is_hit = incident.part != "credential" or "second" in c.headers.get("authorization", "")
        if is_hit and c.number is not None:
            self.reached.add(c.number)
        self.calls.append(c)
        self.serial = c.serial = self.serial + 1
        if incident.replaces_key:
            fails = now >= self.began and "new" not in c.headers["authorization"]
        elif self.ended <= now < self.ended + incident.fades_seconds:
            fails = not is_among((now - self.ended) / incident.fades_seconds, c.serial)
        else:
            fails = self.began <= now < self.ended
        await (incident.fault if is_hit and fails else serve)(c)

    async def handle_fallback(self, c: Call) -> None:
        self.calls.append(c)
        await ((self.began <= time.monotonic() < self.ended and self.incident.fallback) or serve)(c)
