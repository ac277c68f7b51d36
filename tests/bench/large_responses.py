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
BATCH = 100  # The most inputs that Gemini takes at once.
CACHE_BYTES = 900_000  # A larger response would not be stored.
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
        "result": lambda: {"jsonrpc": "2.0", "id": 1, "result": {"content": [{"type": "text", "text": f"Done. {text(size)}"}]}}}
    return json.dumps(kinds[kind](), separators=(",", ":")).encode()


class LargeProvider(Provider):
    """Below /large/SIZE it is a provider of any dialect, an MCP server and a guardrail service that rewrites."""

    def respond(self, request: bytes) -> tuple[str, bytes] | None:
        if not self.path.startswith("/large/"):
            return super().respond(request)
        size, body = int(self.path.split("/")[2]), json.loads(request)
        if "texts" in body:
            texts = [f"{t}!" for t in body["texts"]]
            return "application/json", json.dumps({"action": "GUARDRAIL_INTERVENED", "texts": texts}).encode()
        if "jsonrpc" in body:
            tool = body["params"]["name"]
            result = response("result", 0 if tool == "write" else size)
            return ("text/event-stream", b"data: %s\n\n" % result) if tool == "stream" else ("application/json", result)
        if "/models/gemini-embedding" in self.path and b'"word"' not in request:
            return "application/json", json.dumps({"embeddings": [{"values": [1, 0]}] * len(body["requests"])}).encode()
        if "/models/gemini-embedding" in self.path:
            return "application/json", response("values", size)
        return "application/json", response(body.get("model") or self.path.split("/")[-1].split(":")[0], size)


def resources(url: str, size: int) -> list[dict[str, Any]]:
    base = f"{url}/large/{min(size, BYTES_MAX)}"
    checks = [{"type": "pii", "action": "redact", "restore": True}, {"type": "secrets", "action": "block"}]
    made: list[tuple[str, str, dict[str, Any]]] = [
        ("provider", f"large-{name}", {"api_key": {"value": "k"}, "base_url": base, "dialect": name})
        for name in ("openai", "anthropic", "gemini")]
    made += [("provider", "large-responses", {"api_key": {"value": "k"}, "base_url": base, "dialect": "openai",
                                              "responses": True}),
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

    def row(path: str, body: dict[str, Any], team: str = "open", expected: bytes = b"Done.", **headers: str) -> Row:
        data = json.dumps(body).encode()  # Each turn differs, so that no cache has seen it.
        return Row(path, lambda: data.replace(b"TURN", b"%d" % next(turns)), team,
                   tuple((k.replace("_", "-"), v) for k, v in headers.items()), expected)

    def ask(path: str, model: str, team: str = "open", question: str = "Write TURN.", **headers: str) -> Row:
        messages = {"input" if path == "responses" else "messages": [{"role": "user", "content": question}]}
        limit = {"max_tokens": 64} if path == "messages" else {}
        return row(f"/v1/{path}", {"model": model, **messages, **limit}, team, b"Done.", **headers)

    def embed(model: str, inputs: list[str], encoding: str = "base64") -> Row:
        return row("/v1/embeddings", {"model": model, "input": inputs, "encoding_format": encoding}, expected=b"embedding")

    def tool(name: str, team: str = "open") -> Row:
        arguments = {"text": f"TURN {PRIVATE} {text(min(size, ARGUMENTS_BYTES_MAX)) if name == 'write' else ''}"}
        call = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": name, "arguments": arguments}}
        return row("/mcp/large", call, team, accept="application/json, text/event-stream")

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
        "response: image of the Responses API": ask("responses", "large-responses/drawing"),
        "response: guardrails": ask("messages", claude, "checked"),
        "response: PII restored": ask("messages", claude, "checked", f"Write to {PRIVATE}."),
        "response: cached, 0.9 MB": ask("messages", "large-cached"),
        "response: stored": ask("responses", claude),
        "response: recorded": ask("messages", claude, "recorded"),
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
    }
