"""Requests with large responses, large embedding batches and large MCP messages, and the server that they need."""
import base64
import functools
import itertools
import json
import random
from collections.abc import Callable
from typing import Any

from large_requests import MESSAGE, USAGE, Provider, Row
from turns import USER_AGENTS, file_text

BYTES_MAX = 15_000_000  # A much larger tool result would be refused.
ARGUMENTS_BYTES_MAX = 3_500_000  # So would much larger arguments.
STREAM_BYTES_MAX = 6_000_000  # A translation into the Responses API repeats it four times, within 32 MiB.
BATCH = 100  # The most inputs that Gemini takes at once.
CACHE_BYTES = 900_000  # A larger response would not be stored.
DELTA_CHARS = 2000
TOOLS = 500
STATELESS = "2026-07-28"  # This revision of MCP needs no session.
PRIVATE = "ann@corp.test"  # Guardrails redact it.


@functools.cache
def text(size: int) -> str:
    rng = random.Random(1)
    return "".join(file_text(rng, "en") for _ in range(size // 2000))[:size * 9 // 10]


def vectors(size: int) -> list[list[float]]:
    rng = random.Random(1)
    return [[round(rng.uniform(-1, 1), 9) for _ in range(size // BATCH // 13)] for _ in range(BATCH)]


@functools.cache
def response(kind: str, size: int) -> bytes:
    """The response of the provider `large`, for the model @kind."""
    image = base64.b64encode(random.Random(1).randbytes(size * 3 // 4)).decode()
    parts = [{"text": "Done."}, {"inlineData": {"mimeType": "image/png", "data": image}}]
    kinds: dict[str, Callable[[], object]] = {
        "text": lambda: {**MESSAGE, "content": [{"type": "text", "text": f"Done. {text(size)}"}]},
        "cacheable": lambda: json.loads(response("text", min(size, CACHE_BYTES))),
        "image": lambda: {"candidates": [{"content": {"role": "model", "parts": parts}, "finishReason": "STOP"}],
                          "usageMetadata": {"promptTokenCount": 1000, "candidatesTokenCount": 2}},
        "drawing": lambda: {"id": "resp_1", "object": "response", "status": "completed", "usage": USAGE,
                            "output": [{"id": "ig_1", "type": "image_generation_call", "result": image, "note": "Done."}]},
        "floats": lambda: {"data": [{"index": i, "embedding": v} for i, v in enumerate(vectors(size))],
                           "usage": {"prompt_tokens": 1}},
        "values": lambda: {"embeddings": [{"values": v} for v in vectors(size)]},
        "cohere": lambda: {"id": "c", "finish_reason": "COMPLETE", "usage": {"billed_units": USAGE, "tokens": USAGE},
                           "message": {"role": "assistant", "content": [{"type": "text", "text": f"Done. {text(size)}"}]}},
        "tools": lambda: {"jsonrpc": "2.0", "id": 1, "result": {"tools": [
            {"name": f"tool_{i}", "description": f"Done. {text(size)[:size // TOOLS]}", "inputSchema": {"type": "object"}}
            for i in range(TOOLS)]}},
        "result": lambda: {"jsonrpc": "2.0", "id": 1, "result": {"content": [{"type": "text", "text": f"Done. {text(size)}"}]}}}
    return json.dumps(kinds[kind](), separators=(",", ":")).encode()


@functools.cache
def stream(kind: str, size: int) -> bytes:
    """The same response as a stream. An image is one event, and text comes in deltas."""
    whole = json.loads(response(kind, size))
    if kind == "image":
        return b"data: %s\r\n\r\n" % response(kind, size)
    events: list[tuple[str, dict[str, Any]]]
    if kind == "drawing":
        events = [("response.created", {"response": {**whole, "status": "in_progress", "output": [], "usage": None}}),
                  ("response.output_item.done", {"output_index": 0, "item": whole["output"][0]}),
                  ("response.completed", {"response": whole})]
    else:
        words = whole["content"][0]["text"]
        events = [("message_start", {"message": {**whole, "content": [], "stop_reason": None}}),
                  ("content_block_start", {"index": 0, "content_block": {"type": "text", "text": ""}}),
                  *(("content_block_delta", {"index": 0, "delta": {"type": "text_delta", "text": words[i:i + DELTA_CHARS]}})
                    for i in range(0, len(words), DELTA_CHARS)),
                  ("content_block_stop", {"index": 0}),
                  ("message_delta", {"delta": {"stop_reason": "end_turn"}, "usage": USAGE}), ("message_stop", {})]
    return "".join(f"event: {name}\ndata: {json.dumps({'type': name, **data}, separators=(',', ':'))}\n\n"
                   for name, data in events).encode()


class LargeProvider(Provider):
    """Below /large/SIZE it is a provider of any dialect, an MCP server and a guardrail service that rewrites."""

    def respond(self, request: bytes) -> tuple[str, bytes] | None:
        if not self.path.startswith("/large/"):
            return super().respond(request)
        size, body = int(self.path.split("/")[2]), json.loads(request)
        if "texts" in body:
            texts = [t.replace(" ", "  ", 1) for t in body["texts"]]  # A tool's arguments must stay JSON.
            return "application/json", json.dumps({"action": "GUARDRAIL_INTERVENED", "texts": texts}).encode()
        if body.get("method") == "tools/list":
            return "application/json", response("tools", size).replace(b'"id":1', b'"id":%s' % json.dumps(body["id"]).encode(), 1)
        if "jsonrpc" in body:
            tool = body["params"]["name"]
            result = response("result", 0 if tool == "write" else size)
            return ("text/event-stream", b"data: %s\n\n" % result) if tool == "stream" else ("application/json", result)
        if "/models/gemini-embedding" in self.path and b'"word"' not in request:
            return "application/json", json.dumps({"embeddings": [{"values": [1, 0]}] * len(body["requests"])}).encode()
        if "/models/gemini-embedding" in self.path:
            return "application/json", response("values", size)
        kind = body.get("model") or self.path.split("/")[-1].split(":")[0]
        if body.get("stream") or ":stream" in self.path:
            return "text/event-stream", stream(kind, min(size, STREAM_BYTES_MAX))
        return "application/json", response(kind, size)


def resources(url: str, size: int) -> list[dict[str, Any]]:
    base = f"{url}/large/{min(size, BYTES_MAX)}"
    checks = [{"type": "pii", "action": "redact", "restore": True}, {"type": "secrets", "action": "block"}]
    made: list[tuple[str, str, dict[str, Any]]] = [
        ("provider", f"large-{name}", {"api_key": {"value": "k"}, "base_url": base, "dialect": name})
        for name in ("openai", "anthropic", "gemini")]
    made += [("provider", "large-responses", {"api_key": {"value": "k"}, "base_url": base, "dialect": "openai",
                                              "responses": True}),
             ("provider", "large-cohere", {"api_key": {"value": "k"}, "base_url": f"{base}/v2", "vendor": "cohere"}),
             ("route", "large-cached", {"targets": [{"provider": "large-anthropic", "model": "cacheable"}], "cache": {}}),
             ("mcp_server", "large", {"url": base})]
    made += [("team", name, {"tools": ["large"], "record_content": name == "recorded"})
             for name in ("open", "checked", "recorded", "rewritten")]
    made += [("guardrail", "checked", {"match": {"team": "checked"}, "on": ["input", "output"], "checks": checks}),
             ("guardrail", "rewritten", {"match": {"team": "rewritten"}, "on": ["input", "output"],
                                         "checks": [{"type": "webhook", "url": base, "timeout": "60s"}]})]
    return [{"kind": kind, "name": name, "spec": spec} for kind, name, spec in made]


def rows(size: int) -> dict[str, Row]:
    size, turns = min(size, BYTES_MAX), itertools.count()

    def row(path: str, body: object, team: str = "open", expected: bytes = b"Done.", **headers: str) -> Row:
        data = json.dumps(body).encode()  # Each turn differs, so that no cache has seen it.
        return Row(path, lambda: data.replace(b"TURN", b"%d" % next(turns)), team,
                   tuple((k.replace("_", "-"), v) for k, v in headers.items()), expected)

    def ask(path: str, model: str, team: str = "open", question: str = "Write TURN.", streams: bool = False,
            **headers: str) -> Row:
        messages = {"input" if path == "responses" else "messages": [{"role": "user", "content": question}]}
        limit = {"max_tokens": 64} if path == "messages" else {}
        return row(f"/v1/{path}", {"model": model, "stream": streams, **messages, **limit}, team, b"Done.", **headers)

    def embed(model: str, inputs: list[str], encoding: str = "base64") -> Row:
        return row("/v1/embeddings", {"model": model, "input": inputs, "encoding_format": encoding}, expected=b"embedding")

    def tool(name: str, team: str = "open", batch: bool = False) -> Row:
        arguments = {"text": f"TURN {PRIVATE} {text(min(size, ARGUMENTS_BYTES_MAX)) if name == 'write' else ''}"}
        call = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": name, "arguments": arguments}}
        return row("/mcp/large", [call] if batch else call, team, accept=accept)

    accept, drawing = "application/json, text/event-stream", "large-responses/drawing"
    listing = {"jsonrpc": "2.0", "id": 1, "method": "tools/list", "params": {"_meta": {
        "io.modelcontextprotocol/protocolVersion": STATELESS, "io.modelcontextprotocol/clientCapabilities": {}}}}
    words, chunks = ["word"] * BATCH, [text(size)[:size // 2000]] * 2000
    claude, batched = "large-anthropic/text", "large-gemini/gemini-embedding-001"
    return {
        "embeddings: large request": embed("other/m", chunks),
        "embeddings: split into batches": embed(batched, chunks),
        "embeddings: batches joined": embed(batched, words * 3),
        "embeddings: relayed": embed("large-openai/floats", words, "float"),
        "embeddings: converted to base64": embed("large-openai/floats", words),
        "embeddings: translated": embed("large-gemini/values", words, "float"),
        "response: relayed": ask("messages", claude),
        "response: to a coding agent": ask("messages", claude, user_agent=USER_AGENTS["claude"]),
        "response: translated": ask("chat/completions", claude),
        "response: translated image": ask("chat/completions", "large-gemini/image"),
        "response: image of the Responses API": ask("responses", drawing),
        "response: guardrails": ask("messages", claude, "checked"),
        "response: PII restored": ask("messages", claude, "checked", f"Write to {PRIVATE}."),
        "response: cached, 0.9 MB": ask("messages", "large-cached"),
        "response: stored": ask("responses", claude),
        "response: recorded": ask("messages", claude, "recorded"),
        "response: Cohere": ask("chat/completions", "large-cohere/cohere"),
        "cache hit: relayed": ask("messages", "large-cached", question="Write."),
        "cache hit: PII restored": ask("messages", "large-cached", "checked", f"Write to {PRIVATE}."),
        "cache hit: stored": ask("responses", "large-cached", question="Write."),
        "cache hit: stream, PII restored": ask("messages", "large-cached", "checked", f"Write to {PRIVATE}.", True),
        "stream: relayed": ask("messages", claude, streams=True),
        "stream: translated": ask("chat/completions", claude, streams=True),
        "stream: translated and stored": ask("responses", claude, streams=True),
        "stream: recorded": ask("messages", claude, "recorded", streams=True),
        "stream: guardrails": ask("messages", claude, "checked", f"Write to {PRIVATE}.", True),
        "stream: held for a guardrail service": ask("responses", claude, "rewritten", streams=True),
        "large event: relayed": ask("responses", drawing, streams=True),
        "large event: to a coding agent": ask("responses", drawing, streams=True, user_agent=USER_AGENTS["codex"]),
        "large event: recorded": ask("responses", drawing, "recorded", streams=True),
        "large event: guardrails": ask("responses", drawing, "checked", f"Write to {PRIVATE}.", True),
        "large event: translated": ask("chat/completions", "large-gemini/image", streams=True),
        "large event: translated and stored": ask("responses", "large-gemini/image", streams=True),
        "guardrail service: rewrites a request": ask("messages", "same/m", "rewritten", f"TURN {text(size)}"),
        "guardrail service: rewrites a response": ask("messages", claude, "rewritten"),
        "MCP: arguments": tool("write"),
        "MCP: arguments, guardrails": tool("write", "checked"),
        "MCP: arguments, guardrail service": tool("write", "rewritten"),
        "MCP: result": tool("read"),
        "MCP: result in a stream": tool("stream"),
        "MCP: result, recorded": tool("read", "recorded"),
        "MCP: result, guardrails": tool("read", "checked"),
        "MCP: result, guardrail service": tool("read", "rewritten"),
        "MCP: arguments in a batch": tool("write", batch=True),
        "MCP: result in a batch": tool("read", batch=True),
        "MCP: tool list": row("/mcp/large", listing, accept=accept, mcp_protocol_version=STATELESS, mcp_method="tools/list"),
        "MCP: joined tool list": row("/mcp", listing, accept=accept, mcp_protocol_version=STATELESS, mcp_method="tools/list"),
    }
