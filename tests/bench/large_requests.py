"""One large request for each feature that reads or edits a body, with the resources and the provider that it needs."""
import base64
import gzip
import http.server
import json
import random
from collections.abc import Callable
from typing import Any, NamedTuple

from turns import USER_AGENTS, Turn, features, screenshot

CACHE_BYTES = 1_000_000  # A larger request would bypass the cache.
EXTERNAL_BYTES = 4_000_000  # A much larger turn has too many texts for an external guardrail.
TEXT = [{"type": "text", "text": "Done."}]
USAGE = {"input_tokens": 1000, "output_tokens": 2}
MESSAGE = {"id": "m", "type": "message", "role": "assistant", "model": "m", "stop_reason": "end_turn",
           "content": TEXT, "usage": USAGE}
# The provider's responses, by the end of the path.
RESPONSES: dict[str, object] = {
    "/messages": MESSAGE,
    "/invoke": MESSAGE,
    "/completions": {"id": "c", "object": "chat.completion", "created": 1, "model": "m",
                     "choices": [{"index": 0, "message": {"role": "assistant", "content": "Done."}, "finish_reason": "stop"}],
                     "usage": {"prompt_tokens": 1000, "completion_tokens": 2}},
    "/responses": {"id": "resp_1", "object": "response", "status": "completed", "usage": USAGE,
                   "output": [{"type": "message", "role": "assistant", "content": [{"type": "output_text", "text": "Done."}]}]},
    "/v2/chat": {"id": "c", "finish_reason": "COMPLETE", "message": {"role": "assistant", "content": TEXT},
                 "usage": {"billed_units": USAGE, "tokens": USAGE}},
    ":generateContent": {"candidates": [{"content": {"role": "model", "parts": [{"text": "Done."}]}, "finishReason": "STOP"}],
                         "usageMetadata": {"promptTokenCount": 1000, "candidatesTokenCount": 2}},
    ":countTokens": {"totalTokens": 1000},
    "/embeddings": {"object": "list", "data": [{"index": 0, "embedding": [1, 0]}], "usage": {"prompt_tokens": 1}},
    "/files": {"id": "file-1", "object": "file"},
    "/transcriptions": {"text": "Done.", "usage": {"type": "tokens", **USAGE}},
    "/litellm_basic_guardrail_api": {"action": "NONE"},
}


class Provider(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def respond(self, request: bytes) -> tuple[str, bytes] | None:
        """Returns the content type and the body of the response, or None for an unknown path."""
        known = {**RESPONSES, "/count_tokens": {"input_tokens": len(request) // 4}}
        return next((("application/json", json.dumps(r).encode()) for end, r in known.items() if self.path.endswith(end)), None)

    def do_POST(self) -> None:
        response = self.respond(self.rfile.read(int(self.headers["content-length"])))
        content_type, text = response or ("application/json", b"null")
        self.send_response_only(200 if response else 404)
        self.send_header("content-type", content_type)
        self.send_header("content-length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)


def resources(url: str, size: int) -> list[dict[str, Any]]:
    openai = {"dialect": "openai", "base_url": f"{url}/v1"}
    providers: dict[str, dict[str, Any]] = {
        "same": {"dialect": "anthropic", "base_url": url}, "other": openai, "responses": {**openai, "responses": True},
        "cohere": {"vendor": "cohere", "base_url": f"{url}/v2"},
        "gemini": {"dialect": "gemini", "base_url": f"{url}/v1beta"},
        "aws": {"dialect": "anthropic", "base_url": f"{url}/model", "aws_region": "us-east-1",
                "api_key": {"value": f"AKIA{'A' * 16}:{'s' * 40}"}}}
    price = {"input_usd_per_mtok": 1, "output_usd_per_mtok": 1, "max_output_tokens": 8000, "max_input_tokens": 10**8}
    # A turn reserves about a millionth of a dollar for each byte. A slow target may hold a tenth of a budget.
    limits = {"plain": 10**6, "external": 10**6, "targeted": 10**6, "small": size / 2000, "tight": round(size * 0.9 / 10**6, 2)}
    made: list[tuple[str, str, dict[str, Any]]] = [("team", "free", {})]
    for name, spec in providers.items():
        made += [("provider", name, {"api_key": {"value": "k"}, "reasoning_bounded": True, **spec}),
                 ("model", f"{name}/m", price)]
    for team, limit in limits.items():
        made += [("team", team, {}),
                 ("budget", team, {"match": {"team": team}, "unit": "usd", "limit": limit, "window": {"every": "once"}})]
    made += [("guardrail", "external", {"match": {"team": "external"}, "checks": [{"type": "webhook", "url": url}]}),
             ("guardrail", "targeted", {"match": {"team": "targeted", "provider": "same"}, "checks": [{"type": "secrets"}]}),
             ("route", "semantic", {"targets": [{"provider": "other", "model": "m"}],
                                    "cache": {"similar": {"embeddings": "other/m"}}}),
             ("prompt", "brief", {"model": "other/m", "messages": [{"role": "system", "content": "Be brief."}]})]
    return [{"kind": kind, "name": name, "spec": spec} for kind, name, spec in made] + features("same", "other")


class Row(NamedTuple):
    path: str
    body: Callable[[], bytes]
    team: str = "plain"
    headers: tuple[tuple[str, str], ...] = ()
    expected: bytes = b"Done."


def edited(row: Row, first: object = None, last: object = None, **members: object) -> Row:
    """Adds top-level members, and a first or last message."""
    def body() -> bytes:
        request = {**json.loads(row.body()), **members}
        turns = request.get("messages") or request["input"]
        turns[:] = filter(None, [first, *turns, last])
        return json.dumps(request, separators=(",", ":")).encode()

    return row._replace(body=body)


def as_gemini(chat: bytes) -> bytes:
    turns = [{"role": "model" if m["role"] == "assistant" else "user", "parts": [{"text": m["content"]}]}
             for m in json.loads(chat)["messages"]]
    return json.dumps({"contents": turns}).encode()


def upload(path: str, field: tuple[bytes, bytes], file: bytes, expected: bytes) -> Row:
    part = b"--boundary\r\ncontent-disposition: form-data; name="
    body = part + b'"%s"\r\n\r\n%s\r\n' % field + part + b'"file"; filename="f"\r\n\r\n' + file + b"\r\n--boundary--\r\n"
    headers = (("content-type", "multipart/form-data; boundary=boundary"), ("x-quorate-provider", "other"))
    return Row(path, lambda: body, "free", headers, expected)


def rows(size: int) -> dict[str, Row]:
    def claude(model: str, team: str = "plain", image: bool = False, most: int = size) -> Row:
        headers = (("anthropic-version", "2023-06-01"), ("user-agent", USER_AGENTS["claude"]))
        turn = Turn(min(size, most), "en", "anthropic", model, agent="claude", image=image)
        return Row("/v1/messages", turn.next, team, headers)

    def codex(model: str) -> Row:
        return Row("/v1/responses", Turn(size, "en", "responses", model, agent="codex").next,
                   headers=(("user-agent", USER_AGENTS["codex"]),))

    def chat(model: str, most: int = size) -> Row:
        return Row("/v1/chat/completions", Turn(min(size, most), "en", "openai", model).next)

    plain, native, translated = chat("other/m"), claude("same/m"), codex("other/m")
    gemini = Row("/v1beta/models/gemini/m:generateContent", lambda: as_gemini(plain.body()))
    question = {"role": "user", "content": "What is wrong with this code? " * 30}
    line = json.dumps({"custom_id": "c", "url": plain.path, "body": {"model": "m", "messages": [question]}}).encode() + b"\n"
    summary = "quorate-summary:" + base64.b64encode(b"The bug is not found yet. " * 200).decode()
    return {
        "Claude Code": native,
        "screenshot": claude("same/m", image=True),
        "only screenshots": edited(claude("same/m", most=50_000),
                                   first={"role": "user", "content": screenshot(random.Random(1)) * (size // 200_000)}),
        "budget of 500 turns": claude("same/m", "small"),
        "budget that needs a token count": claude("same/m", "tight"),
        "guardrails": claude("same/m", "guarded"),
        "guardrail of a provider": claude("same/m", "targeted"),
        "external guardrail": claude("same/m", "external", most=EXTERNAL_BYTES),
        "cache, 1 MB": claude("cached", most=CACHE_BYTES),
        "semantic cache, 1 MB": edited(chat("semantic", CACHE_BYTES), last={"role": "user", "content": "Where is the bug?"}),
        "translated": claude("other/m"),
        "all features": claude("cached-other", "all"),
        "AWS signature": claude("aws/m"),
        "Bedrock client": native._replace(path="/model/same%2Fm/invoke"),
        "estimated token count": claude("other/m")._replace(path="/v1/messages/count_tokens", expected=b"input_tokens"),
        "Codex": codex("responses/m"),
        "Codex translated": translated,
        "Codex after compaction": edited(translated, first={"type": "compaction", "encrypted_content": summary}),
        "stored response": edited(translated, store=True),
        "Gemini": gemini,
        "Gemini token count": gemini._replace(path="/v1beta/models/gemini/m:countTokens", expected=b"totalTokens"),
        "Portkey headers": plain._replace(headers=(("x-portkey-trace-id", "t"),)),
        "stored prompt": edited(plain, prompt_id="brief"),
        "file reference": edited(plain, first={"role": "user", "content": [{"type": "file", "file": {"file_id": "file-2"}}]}),
        "Cohere": chat("cohere/m"),
        "gzip": plain._replace(body=lambda: gzip.compress(plain.body(), 1), headers=(("content-encoding", "gzip"),)),
        "batch file": upload("/v1/files", (b"purpose", b"batch"), line * (size // len(line)), b"file-1"),
        "audio file": upload("/v1/audio/transcriptions", (b"model", b"other/m"), bytes(range(256)) * (size // 256), b"Done."),
    }
