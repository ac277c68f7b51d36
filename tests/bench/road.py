"""Requests through a gateway whose client and provider are both here and take turns.

Each event is sent when the one before it has arrived, so every run makes the gateway read and write alike, however busy
the machine is. That is what lets script/gate compare instructions.
"""
import json
import re
import select
import socket
import time
from typing import Any, NamedTuple

from servers import fail
from turns import USER_AGENTS, Turn

FIRST_GRANT_SECONDS = 60
WORDS = "A plain answer of sixteen words that a fast upstream gives to whoever asks it anything today."
USAGE = {"prompt_tokens": 20, "completion_tokens": 16, "total_tokens": 36}

# The headers of OpenAI's Python SDK and of OpenAI's API, with made-up values.
SDK_HEADERS = {
    "Accept-Encoding": "gzip, deflate", "Connection": "keep-alive", "Accept": "application/json",
    "User-Agent": "OpenAI/Python 2.8.1", "X-Stainless-Lang": "python", "X-Stainless-Package-Version": "2.8.1",
    "X-Stainless-OS": "Linux", "X-Stainless-Arch": "x64", "X-Stainless-Runtime": "CPython",
    "X-Stainless-Runtime-Version": "3.11.2", "X-Stainless-Async": "false", "x-stainless-retry-count": "0",
    "x-stainless-read-timeout": "600"}
VENDOR_HEADERS = {
    "Date": "Tue, 14 Nov 2023 22:13:20 GMT", "Content-Type": "application/json", "Transfer-Encoding": "chunked",
    "Connection": "keep-alive", "access-control-expose-headers": "X-Request-ID", "openai-organization": "org-bench",
    "openai-processing-ms": "412", "openai-project": "proj_" + "a" * 24, "openai-version": "2020-10-01",
    "x-envoy-upstream-service-time": "437", "x-ratelimit-limit-requests": "1000000000",
    "x-ratelimit-limit-tokens": "150000000000", "x-ratelimit-remaining-requests": "999999999",
    "x-ratelimit-remaining-tokens": "149999999000", "x-ratelimit-reset-requests": "2ms", "x-ratelimit-reset-tokens": "0s",
    "x-request-id": "req_" + "b" * 32, "cf-cache-status": "DYNAMIC", "Set-Cookie": f"__cf_bm={'c' * 150}; path=/; HttpOnly",
    "Strict-Transport-Security": "max-age=31536000; includeSubDomains; preload", "X-Content-Type-Options": "nosniff",
    "Server": "cloudflare", "CF-RAY": "d" * 16 + "-FRA", "alt-svc": 'h3=":443"; ma=86400'}
VENDOR_USAGE = {
    **USAGE, "prompt_tokens_details": {"cached_tokens": 0, "audio_tokens": 0},
    "completion_tokens_details": {"reasoning_tokens": 0, "audio_tokens": 0, "accepted_prediction_tokens": 0,
                                  "rejected_prediction_tokens": 0}}

MCP_PATH = "/mcp"
MCP_HEADERS = {"accept": "application/json, text/event-stream", "mcp-protocol-version": "2026-07-28",
               "mcp-method": "tools/call", "mcp-name": "bench__say"}


class Kind(NamedTuple):
    """A kind of request."""

    name: str
    about: str
    path: str = "/v1/chat/completions"
    stream: bool = False
    h2: bool = False
    prompt: int = 400  # bytes
    team: str = "paid"
    status: int = 200
    provider: str = ""  # Its dialect, if it is another than the client's.
    events: int = 0  # Pieces of text, if not one for each of WORDS.
    most: tuple[str, float] | None = None  # Costs at most so many times another kind.
    burst: bool = False  # All events arrive together.
    language: str = ""  # The request is a coding agent's turn in this language.
    model: str = ""  # What the client asks for, if not the provider's model.
    sdk: bool = False  # Both ends send all the headers and fields that real ones do.
    agent: str = ""  # The turn has what this agent sends besides text.
    image: bool = False
    tokens: int = USAGE["prompt_tokens"]  # The input that the provider reports. From 256 on, the cost is divided into parts.
    cached: int | None = 0  # How many of a turn's tokens were cache reads. With None, the provider has no prompt cache.


KINDS = (
    Kind("whole", "OpenAI's dialect over HTTP/1.1, the answer in one piece"),
    Kind("stream", "the same, 18 events that come one by one", stream=True),
    Kind("large", "a prompt of 100 KB", prompt=100_000),
    Kind("chat", "a prompt of 4 KB, whose cost is divided into parts", prompt=4000, tokens=1000),
    Kind("refused", "a hard budget is spent", team="spent", status=429),
    Kind("limited", "three budgets, limits of requests, tokens and concurrency", team="limited"),
    Kind("sdk", "the same with the headers and fields of OpenAI's SDK and API", team="limited", sdk=True),
    Kind("h2", "HTTP/2", h2=True),
    Kind("h2-stream", "HTTP/2, 18 events that come one by one", h2=True, stream=True),
    Kind("anthropic", "Anthropic's dialect, 20 events that come one by one", path="/v1/messages", stream=True),
    Kind("other", "an OpenAI client, a provider with Anthropic's dialect", provider="anthropic", most=("whole", 3)),
    Kind("other-large", "the same with 100 KB", prompt=100_000, provider="anthropic"),
    Kind("other-stream", "the same, 17 events that come one by one", stream=True, provider="anthropic", most=("stream", 2.5)),
    Kind("burst", "OpenAI's dialect, 18 events that come together", stream=True, burst=True),
    Kind("tool", "a call of a priced MCP tool at /mcp, under a hard budget", path=MCP_PATH, team="tooled"),
    Kind("turn", "a coding agent's turn of 200 KB in Anthropic's dialect", path="/v1/messages", prompt=200_000, language="en"),
    Kind("turn-zh", "the same in Chinese", path="/v1/messages", prompt=200_000, language="zh"),
    Kind("turn-plain", "the English turn to a provider without a prompt cache", path="/v1/messages", prompt=200_000, language="en",
         tokens=50_000, cached=None),
    Kind("turn-hit", "a streamed turn of Claude Code with cache marks, which hits the prompt cache", path="/v1/messages",
         stream=True, prompt=200_000, language="en", agent="claude", tokens=50_000, cached=49_000),
    Kind("turn-modest", "the English turn under a budget of $100", path="/v1/messages", prompt=200_000, language="en",
         team="modest"),
    Kind("turn-sticky", "the English turn on a route with affinity, without a session", path="/v1/messages", prompt=200_000,
         language="en", model="sticky", most=("turn-modest", 1)),
    Kind("turn-pinned", "the same under a budget of $100", path="/v1/messages", prompt=200_000, language="en", team="modest",
         model="sticky", most=("turn-modest", 1.1)),
    Kind("turn-claude", "a turn of Claude Code, with signed thinking and a screenshot", path="/v1/messages", prompt=400_000,
         language="en", agent="claude", image=True),
    Kind("turn-codex", "a turn of Codex, with encrypted reasoning and its search tool", path="/v1/responses", prompt=200_000,
         language="en", agent="codex", model="responses/m"),
    Kind("turn-all", "the turn with guardrails, a cache lookup, translation and recorded content", path="/v1/messages",
         prompt=200_000, language="en", team="all", provider="openai", model="cached-other"),
    Kind("turn-all-zh", "the same in Chinese", path="/v1/messages", prompt=200_000, language="zh", team="all",
         provider="openai", model="cached-other"),
)


# --- what is asked and answered ---

def dialect(kind: Kind) -> str:
    return kind.provider or ("anthropic" if kind.path == "/v1/messages" else "openai")


def model(kind: Kind) -> str:
    return kind.model or f"{dialect(kind)}/m"


def question(kind: Kind) -> bytes:
    text = ("Say something plain. " * (kind.prompt // 21 + 1))[:kind.prompt]
    if kind.path == MCP_PATH:
        meta = {"io.modelcontextprotocol/protocolVersion": MCP_HEADERS["mcp-protocol-version"],
                "io.modelcontextprotocol/clientCapabilities": {}}
        return json.dumps({"jsonrpc": "2.0", "id": 1, "method": "tools/call",
                           "params": {"name": MCP_HEADERS["mcp-name"], "arguments": {"text": text}, "_meta": meta}}).encode()
    body: dict[str, Any] = {"model": model(kind), "messages": [{"role": "user", "content": text}], "max_tokens": 64}
    if kind.sdk:
        del body["max_tokens"]
    if kind.stream:
        body["stream"] = True
        if kind.path != "/v1/messages":
            body["stream_options"] = {"include_usage": True}
    return json.dumps(body).encode()


def tool_response(request: bytes) -> bytes:
    """The gateway lists a server's tools before it calls one."""
    message = json.loads(request)
    result = ({"tools": [{"name": "say", "inputSchema": {"type": "object"}}]} if message["method"] == "tools/list"
              else {"content": [{"type": "text", "text": WORDS}]})
    return json.dumps({"jsonrpc": "2.0", "id": message["id"], "result": {"resultType": "complete", **result}}).encode()


def openai_event(choices: list[dict[str, Any]], **more: Any) -> bytes:
    body = {"id": "chatcmpl-1", "object": "chat.completion.chunk", "created": 1700000000, "model": "m",
            "choices": choices, **more}
    return f"data: {json.dumps(body)}\n\n".encode()


def anthropic_event(name: str, **fields: Any) -> bytes:
    return f"event: {name}\ndata: {json.dumps({'type': name, **fields})}\n\n".encode()


def texts(kind: Kind) -> list[str]:
    return [f"word{i} " for i in range(kind.events)] or [w + " " for w in WORDS.split()]


def arrivals(kind: Kind) -> list[bytes]:
    """What the client has when a piece has arrived."""
    return [f'"content":"{w}"'.encode() for w in texts(kind)] if kind.provider else pieces(kind)


def pieces(kind: Kind) -> list[bytes]:
    """The body of the provider's answer, as it is sent."""
    words = texts(kind)
    # A turn's usage mentions the prompt cache, as a vendor's does, so that the gateway looks for a miss.
    read = {"cache_read_input_tokens": kind.cached} if kind.language and kind.cached is not None else {}
    fresh = kind.tokens - (kind.cached or 0)
    if kind.path == "/v1/responses":
        output = {"type": "message", "role": "assistant", "content": [{"type": "output_text", "text": WORDS}]}
        return [json.dumps({"id": "resp_1", "object": "response", "status": "completed", "store": False, "output": [output],
                            "usage": {"input_tokens": kind.tokens, "output_tokens": 16,
                                      "input_tokens_details": {"cached_tokens": kind.cached}}}).encode()]
    if dialect(kind) == "anthropic" and not kind.stream:
        return [json.dumps({"id": "msg_1", "type": "message", "role": "assistant", "model": "m", "stop_reason": "end_turn",
                            "stop_sequence": None, "content": [{"type": "text", "text": WORDS}],
                            "usage": {"input_tokens": fresh, "output_tokens": 16, **read}}).encode()]
    if dialect(kind) == "anthropic":
        message: dict[str, Any] = {"id": "msg_1", "type": "message", "role": "assistant", "model": "m", "content": [],
                   "stop_reason": None, "stop_sequence": None, "usage": {"input_tokens": fresh, "output_tokens": 1, **read}}
        block = anthropic_event("content_block_start", index=0, content_block={"type": "text", "text": ""})
        deltas = [anthropic_event("content_block_delta", index=0, delta={"type": "text_delta", "text": w}) for w in words]
        # The gateway keeps what comes before the first word, for as long as it could still ask another provider.
        ends = [anthropic_event("content_block_stop", index=0),
                anthropic_event("message_delta", delta={"stop_reason": "end_turn", "stop_sequence": None},
                                usage={"output_tokens": 16}),
                anthropic_event("message_stop")]
        return [anthropic_event("message_start", message=message) + block + deltas[0], *deltas[1:],
                *([b"".join(ends)] if kind.provider else ends)]  # Not all of them say something in another dialect.
    if kind.stream:
        return [*(openai_event([{"index": 0, "delta": {"content": w}, "finish_reason": None}]) for w in words),
                openai_event([{"index": 0, "delta": {}, "finish_reason": "stop"}]),
                openai_event([], usage=USAGE) + b"data: [DONE]\n\n"]
    choice = {"index": 0, "message": {"role": "assistant", "content": WORDS}, "finish_reason": "stop"}
    whole = {"id": "chatcmpl-1", "object": "chat.completion", "created": 1700000000, "model": "m", "choices": [choice],
             "usage": {**USAGE, "prompt_tokens": kind.tokens, "total_tokens": kind.tokens + 16, **read}}
    if kind.sdk:
        choice |= {"message": {"role": "assistant", "content": WORDS, "refusal": None, "annotations": []}, "logprobs": None}
        whole |= {"usage": VENDOR_USAGE, "service_tier": "default", "system_fingerprint": "fp_0123456789"}
    return [json.dumps(whole, indent=2 if kind.sdk else None).encode()]


# --- both ends of the gateway ---

def chunked(data: bytes) -> bytes:
    return b"%x\r\n%s\r\n" % (len(data), data)


def header_lines(headers: dict[str, str]) -> str:
    return "".join(f"{name}: {value}\r\n" for name, value in headers.items())


class Client:
    """One connection over HTTP/1.1. What came so far is in `text`."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), 20)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.text = b""

    def ask(self, kind: Kind, key: str, body: bytes) -> None:
        self.text = b""
        more = SDK_HEADERS if kind.sdk else {"user-agent": USER_AGENTS[kind.agent]} if kind.agent else {}
        more = MCP_HEADERS if kind.path == MCP_PATH else more
        head = (f"POST {kind.path} HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-type: application/json\r\n"
                f"authorization: Bearer {key}\r\ncontent-length: {len(body)}\r\n"
                f"{header_lines(more)}\r\n")
        self.socket.sendall(head.encode() + body)

    def read(self) -> None:
        data = self.socket.recv(1 << 18)
        if not data:
            fail(f"the gateway has closed the connection after {self.text!r}")
        self.text += data

    def has(self, data: bytes) -> bool:
        return data in self.text

    def is_done(self) -> bool:
        head, end, body = self.text.partition(b"\r\n\r\n")
        length = re.search(rb"\ncontent-length: (\d+)", head, re.IGNORECASE)
        return end != b"" and (len(body) >= int(length[1]) if length else body.endswith(b"\r\n\r\n") and b"\r\n0\r\n" in body)

    def status(self) -> int:
        return int(self.text[9:12])


class Client2(Client):
    """One connection over HTTP/2, a stream after the other; heads are indexed after the first, as real clients do."""

    def __init__(self, port: int) -> None:
        super().__init__(port)
        self.stream, self.known, self.code, self.rest, self.ended = -1, False, 0, b"", False
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + self.frame(4, 0, 0, b"\0\4\x7f\xff\xff\xff") +
                            self.frame(8, 0, 0, b"\x7f\0\0\0"))

    @staticmethod
    def frame(kind: int, flags: int, stream: int, data: bytes) -> bytes:
        return len(data).to_bytes(3, "big") + bytes((kind, flags)) + stream.to_bytes(4, "big") + data

    def head(self, kind: Kind, key: str, length: int) -> bytes:
        fields = ((b":path", kind.path.encode()), (b":authority", b"127.0.0.1"), (b"content-type", b"application/json"),
                  (b"authorization", b"Bearer " + key.encode()), (b"content-length", str(length).encode()))
        if self.known:  # The last that was added has number 62.
            return b"\x83\x86" + bytes(0x80 | (61 + i) for i in range(len(fields), 0, -1))
        self.known = True
        return b"\x83\x86" + b"".join(b"\x40" + bytes((len(n),)) + n + bytes((len(v),)) + v for n, v in fields)

    def ask(self, kind: Kind, key: str, body: bytes) -> None:
        self.stream, self.text, self.code, self.ended = self.stream + 2, b"", 0, False
        frames = [self.frame(1, 4, self.stream, self.head(kind, key, len(body)))]
        for at in range(0, len(body), 16384):
            frames.append(self.frame(0, at + 16384 >= len(body), self.stream, body[at:at + 16384]))
        self.socket.sendall(b"".join(frames))

    def read(self) -> None:
        data = self.socket.recv(1 << 18)
        if not data:
            fail("the gateway has closed the connection")
        self.rest += data
        while len(self.rest) >= 9 and len(self.rest) >= 9 + int.from_bytes(self.rest[:3], "big"):
            size, kind, flags = int.from_bytes(self.rest[:3], "big"), self.rest[3], self.rest[4]
            stream, data, self.rest = int.from_bytes(self.rest[5:9], "big"), self.rest[9:9 + size], self.rest[9 + size:]
            self.frame_came(kind, flags, stream, data)

    def frame_came(self, kind: int, flags: int, stream: int, data: bytes) -> None:
        if kind == 4 and not flags & 1:
            self.socket.sendall(self.frame(4, 1, 0, b""))
        elif kind == 6 and not flags & 1:
            self.socket.sendall(self.frame(6, 1, 0, data))
        elif kind in (3, 7):
            fail(f"the gateway has sent frame {kind}: {data!r}")
        elif kind == 1 and self.code == 0:
            self.code = 200 if b"\x88" in data[:4] else 1
        elif kind == 0:
            self.text += data
        self.ended = self.ended or (stream == self.stream and kind < 2 and flags & 1 == 1)

    def is_done(self) -> bool:
        return self.ended

    def status(self) -> int:
        return self.code


class Provider:
    """Answers when it is told to: client and provider take turns, so that every run reads and writes alike."""

    def __init__(self) -> None:
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = int(self.listener.getsockname()[1])
        self.open: dict[socket.socket, bytes] = {}
        self.request = b""  # The body of the latest one.

    def read(self, ready: list[socket.socket]) -> socket.socket | None:
        """The connection whose request is whole."""
        if self.listener in ready:
            s = self.listener.accept()[0]
            s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.open[s] = b""
        for s in [s for s in ready if s in self.open]:
            data = s.recv(1 << 18)
            if not data:
                del self.open[s]
                s.close()
                continue
            self.open[s] += data
            head, end, body = self.open[s].partition(b"\r\n\r\n")
            length = re.search(rb"\ncontent-length: (\d+)", head, re.IGNORECASE)
            if end and length and len(body) >= int(length[1]):
                self.open[s], self.request = b"", body
                return s
        return None


class Road:
    """Client, gateway and provider."""

    def __init__(self, kind: Kind, gateway: int, key: str, provider: Provider) -> None:
        self.kind, self.key, self.provider = kind, key, provider
        self.client = Client2(gateway) if kind.h2 else Client(gateway)
        self.body, self.pieces, self.arrivals = question(kind), pieces(kind), arrivals(kind)
        self.turn = (Turn(kind.prompt, kind.language, "anthropic", model(kind), agent=kind.agent, image=kind.image,
                          stream=kind.stream)
                     if kind.language else None)

    def wait(self) -> socket.socket | None:
        """For one thing to happen at either end."""
        ends = [self.client.socket, self.provider.listener, *self.provider.open]
        ready = select.select(ends, [], [], 20)[0]
        if not ready:
            fail(f"{self.kind.name}: nothing came for a while; the client has {self.client.text[-1000:]!r}")
        if self.client.socket in ready:
            self.client.read()
        return self.provider.read(ready)

    def answer(self, s: socket.socket) -> None:
        if self.kind.sdk:
            s.sendall(f"HTTP/1.1 200 OK\r\n{header_lines(VENDOR_HEADERS)}\r\n".encode() + chunked(self.pieces[0]) + b"0\r\n\r\n")
            return
        if not self.kind.stream:
            body = tool_response(self.provider.request) if self.kind.path == MCP_PATH else self.pieces[0]
            s.sendall(b"HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-length: %d\r\n\r\n%s" % (len(body), body))
            return
        head = b"HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\ntransfer-encoding: chunked\r\n\r\n"
        if self.kind.burst:
            s.sendall(head + b"".join(map(chunked, self.pieces)) + b"0\r\n\r\n")
            return
        for i, piece in enumerate(self.pieces):
            last = i + 1 == len(self.pieces)
            s.sendall((head if i == 0 else b"") + chunked(piece) + (b"0\r\n\r\n" if last else b""))
            while not last and not self.client.has(self.arrivals[i]):
                self.wait()

    def exchange(self) -> int:
        """Sends one request and returns the status of its response."""
        self.client.ask(self.kind, self.key, self.turn.next() if self.turn else self.body)
        while not self.client.is_done():
            s = self.wait()
            if s is not None:
                self.answer(s)
        return self.client.status()

    def await_first_grant(self) -> None:
        """Under callgrind on a busy machine, the node's first lease or permit can take longer than a request waits."""
        deadline = time.monotonic() + FIRST_GRANT_SECONDS
        while self.exchange() != self.kind.status and self.client.status() in (429, 503) and time.monotonic() < deadline:
            pass

    def go(self, times: int) -> None:
        for _ in range(times):
            if self.exchange() != self.kind.status:
                fail(f"{self.kind.name}: the gateway answered {self.client.status()}: {self.client.text[:1000]!r}")
