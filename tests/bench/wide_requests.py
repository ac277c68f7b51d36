"""Rows of script/bench wide for calls to models and tools."""
import base64
import contextlib
import http.client
import json
import re
import time
from functools import partial
from typing import Any

from road import MCP_HEADERS, Kind, pieces
from servers import fail
from turns import Turn, features
from world import Resource, Row, Scene, World, budget, chat

CHAT, MESSAGES = "/v1/chat/completions", "/v1/messages"
GEMINI_STREAM = "/v1beta/models/openai/m:streamGenerateContent?alt=sse"
DIMENSIONS = 1536
PRICE = {"input_usd_per_mtok": 1, "output_usd_per_mtok": 1, "reasoning_bounded": True}
WHOLE = {path: pieces(Kind("", "", path=path))[0] for path in (CHAT, MESSAGES)}


class Services:
    """Providers, an MCP server, an authorizer and a receiver of webhooks."""

    def __init__(self) -> None:
        self.reply: bytes | None = None  # Instead of a provider's usual response.
        self.billed = 0

    def __call__(self, path: str, body: bytes) -> bytes | None:
        if path == "/check":
            return b'{"allow": true}'
        if path == "/usage":
            self.billed += len(json.loads(body)["items"])
            return b"{}"
        if path == "/mcp":
            return self.tool(json.loads(body))
        if path.startswith("/slow") and b"Stall" in body:
            time.sleep(60)
        return None if b"Hang up" in body else self.reply or WHOLE[MESSAGES if path.endswith("messages") else CHAT]

    def tool(self, message: dict[str, Any]) -> bytes:
        result = ({"tools": [{"name": f"say{i}", "inputSchema": {"type": "object"}} for i in range(50)]}
                  if message["method"] == "tools/list" else {"content": [{"type": "text", **message["params"]["arguments"]}]})
        return json.dumps({"jsonrpc": "2.0", "id": message["id"], "result": {"resultType": "complete", **result}}).encode()


SERVICES = Services()


def fill(w: World, _: int) -> None:
    w.start(tools=["*"])
    url = w.names["url"] = w.serve(SERVICES)
    items: list[Resource] = [("provider", name, {"dialect": name, "base_url": f"{url}/v1", **PRICE})
                             for name in ("openai", "anthropic", "gemini")]
    items += [(item["kind"], item["name"], item["spec"]) for item in features("anthropic", "openai")]
    w.fill([*items, budget("main", "main")])
    w.names |= {team: w.new_key(team) for team in ("guarded", "all")}


def send(w: World, path: str, body: object, reply: bytes | None = None, team: str = "") -> None:
    SERVICES.reply = reply
    w.ask(path, body, w.names.get(team, ""))
    SERVICES.reply = None


# --- one large call ---

def embeddings(w: World, n: int, provider: str, form: str) -> None:
    vector = json.dumps([round(w.rng.gauss(0, 0.03), 9) for _ in range(DIMENSIONS)])
    if provider == "openai":
        entries = ",".join(f'{{"index":{i},"embedding":{vector}}}' for i in range(n))
        reply = f'{{"data":[{entries}],"usage":{{"prompt_tokens":9}}}}'
    else:
        reply = '{"embeddings":[' + ",".join([f'{{"values":{vector}}}'] * min(n, 100)) + "]}"
    send(w, "/v1/embeddings", {"model": f"{provider}/m", "input": [w.text(5) for _ in range(n)], "encoding_format": form},
         reply.encode())


def stream(w: World, n: int, path: str, provider: str, team: str = "") -> None:
    reply = b"".join(pieces(Kind("", "", stream=True, provider=provider, events=n)))
    model = f"{provider}/m"
    send(w, path, {"/v1/responses": {"model": model, "input": "Hello", "stream": True, "max_output_tokens": 2 * n},
                   GEMINI_STREAM: {"contents": [{"parts": [{"text": "Hello"}]}], "generationConfig": {"maxOutputTokens": 2 * n}},
                   }.get(path, chat(model, stream=True, max_tokens=2 * n)), reply, team)


def turn(w: World, kb: int, model: str, team: str = "", **more: Any) -> None:
    send(w, MESSAGES, Turn(kb * 1000, "en", "anthropic", model, **more).next(), team=team)


def image(w: World, kb: int) -> None:
    data = base64.b64encode(b"\x89PNG\r\n\x1a\n" + w.rng.randbytes(kb * 750)).decode()
    content = [{"type": "image_url", "image_url": {"url": f"data:image/png;base64,{data}"}}]
    send(w, CHAT, {**chat("anthropic/m"), "messages": [{"role": "user", "content": content}]})


def schema(w: World, n: int) -> None:
    fields = {"type": "object", "properties": {f"{w.word()}{i}": {"type": "string"} for i in range(n)}}
    send(w, CHAT, chat("anthropic/m", tools=[{"type": "function", "function": {"name": "f", "parameters": fields}}]))


def mcp(w: World, method: str, **params: Any) -> None:
    meta = {"io.modelcontextprotocol/protocolVersion": MCP_HEADERS["mcp-protocol-version"],
            "io.modelcontextprotocol/clientCapabilities": {}}
    headers = {**MCP_HEADERS, "mcp-method": method, "mcp-name": params.get("name", "")}
    text = w.ask("/mcp", {"jsonrpc": "2.0", "id": 1, "method": method, "params": {**params, "_meta": meta}}, "", 200,
                 **{name: value for name, value in headers.items() if value})
    if b'"result"' not in text:
        fail(f"{method}: {text[:500]!r}")


def tools(w: World, n: int, calls: bool) -> None:
    w.fill(("mcp_server", f"s{i}", {"url": f"{w.names['url']}/mcp"}) for i in range(1 if calls else n))
    text = w.text(n * 120 if calls else 0)
    w.begin()
    mcp(w, "tools/call", name="s0__say0", arguments={"text": text}) if calls else mcp(w, "tools/list")


# --- many calls ---

def calls(w: World, n: int, items: list[Resource], model: str = "openai/m", clients: int = 16, key: str = "") -> None:
    """Sends @n different requests after it has applied @items. A {} in @key is the number of the request."""
    w.fill((kind, name, json.loads(json.dumps(spec).replace("URL", w.names["url"]))) for kind, name, spec in items)
    w.begin()
    w.crowd(n, lambda i: w.complete(chat(model, w.text(10)), key=key.format(i)), clients)


def route(name: str, provider: str = "openai", **more: Any) -> Resource:
    return "route", name, {"targets": [{"provider": provider, "model": "m"}], **more}


def streams(w: World, n: int) -> None:
    w.crowd(n, lambda _: w.complete(chat(stream=True, max_tokens=40), x_quorate_metadata='{"sim_chunk_ms": "20"}'), n)


def connections(w: World, n: int) -> None:
    with contextlib.ExitStack() as stack:
        for _ in range(n):
            w.local.link = stack.enter_context(contextlib.closing(http.client.HTTPConnection("127.0.0.1", w.node.gateway)))
            w.complete()


def explain(w: World, n: int) -> None:
    ids = [w.complete() and w.local.id for _ in range(n)]
    w.begin()
    for name in ids:
        w.admin(f"requests/{name}")


def races(w: World, n: int) -> None:
    """The first target stalls on all @n requests after it has been quick. They are all hedged once it is ejected."""
    calls(w, 30, [("provider", "slow", {"dialect": "openai", "base_url": "URL/slow/v1", **PRICE}),
                  route("raced", "slow", fallbacks=[{"provider": "openai", "model": "m"}])], "raced")
    w.begin()
    w.crowd(n, lambda _: w.complete(chat("raced", "Stall")), n)


def doubt(w: World, n: int) -> None:
    """Each of @n users loses a call, to a model of their own so that no breaker spares them. Then all are resolved."""
    w.fill([budget("doubters", "main", each="user")])
    w.begin()
    w.crowd(n, lambda i: w.complete(chat(f"openai/lost{i}", "Hang up"), status=502, x_quorate_user=f"u{i}"))
    hour = [time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + s)) for s in (-7200, 7200)]
    w.until("there is doubt", lambda: re.search(r'"doubt": "[0.]*[1-9]', json.dumps(w.admin("budgets/main/status"))))
    w.admin("doubt/resolve", {"from": hour[0], "to": hour[1], "billed": "0", "reason": "Not billed"})


def usage_webhook(w: World, n: int) -> None:
    SERVICES.billed = 0
    calls(w, n, [("webhook", "billing", {"url": "URL/usage", "secret": {"value": w.text(9)}, "events": ["usage"]})])
    w.until("all usage is delivered", lambda: SERVICES.billed >= n)


def many(name: str, n: int, items: list[Resource], **more: Any) -> Row:
    return Row(name, partial(calls, items=items, **more), once=True, n=n, unit="requests")


QUEUED: Resource = ("provider", "queued", {"dialect": "openai", "base_url": "URL/v1", "concurrency": 2, "queue": "5m", **PRICE})
AUTHORIZER: Resource = ("authorizer", "own", {"url": "URL/check", "prefix": "own_", "key": "main"})

SCENES = (
    Scene("call", 1, "", fill, (
        *(Row(f"embeddings from {provider} as {form}", partial(embeddings, provider=provider, form=form), n=100, unit="inputs")
          for provider in ("openai", "gemini") for form in ("float", "base64")),
        *(Row(f"stream from {provider} to {name}", partial(stream, path=path, provider=provider), n=2000, unit="events")
          for name, path, provider in (("chat", CHAT, "openai"), ("chat", CHAT, "anthropic"), ("messages", MESSAGES, "openai"),
                                       ("responses", "/v1/responses", "openai"), ("gemini", GEMINI_STREAM, "openai"))),
        Row("stream under guardrails", partial(stream, path=CHAT, provider="openai", team="guarded"), n=2000, unit="events"),
        Row("turn", partial(turn, model="anthropic/m", agent="claude"), n=400, unit="KB"),
        Row("turn with all features", partial(turn, model="cached-other", team="all"), n=400, unit="KB"),
        Row("new text under guardrails", lambda w, kb: send(w, CHAT, chat("openai/m", w.text(kb * 120)), team="guarded"),
            n=50, unit="KB"),
        Row("translated image", image, n=400, unit="KB"), Row("translated schema", schema, n=200, unit="fields"),
        Row("MCP call", partial(tools, calls=True), n=100, unit="KB"),
        Row("MCP tools/list", partial(tools, calls=False), n=5, unit="servers"))),
    Scene("traffic", 1, "", fill, (
        many("plain", 300, []), many("cache", 300, [route("exact", cache={})], model="exact"),
        # A lookup compares at most 1,024 entries, so its cost stops growing there.
        many("semantic cache", 1000, [route("similar", cache={"similar": {"embeddings": "sim/embed"}})], model="similar"),
        Row("queue", lambda w, n: calls(w, n, [QUEUED], "queued/m", n), once=True, n=100, unit="waiting"),
        many("authorizer", 300, [AUTHORIZER], key="own_{}"),
        Row("streams at once", streams, once=True, n=50, unit="streams"),
        Row("idle connections", connections, once=True, n=300, unit="connections"),
        Row("explain", explain, once=True, n=100, unit="requests"), Row("races", races, once=True, n=30, unit="requests"),
        Row("usage webhook", usage_webhook, once=True, n=300, unit="requests"),
        Row("doubt", doubt, once=True, n=100, unit="lost calls"))),
)
