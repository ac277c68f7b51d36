"""A coding agent's turn for the benchmarks: tools, a long history of tool results, and one message that is new.

The history is the same in every turn, as it is for an agent. The last message differs, so no cache can answer a turn.
"""
import base64
import itertools
import json
import random
from typing import Any

LANGUAGES = ("en", "zh")
WORDS = {"en": ["buffer", "length", "result", "index", "value", "parse", "write", "state", "error", "count", "limit", "token"],
         "zh": ["缓冲区", "长度", "结果", "索引", "数值", "解析", "写入", "状态", "错误", "计数", "限制", "令牌"]}
TOOLS = 24
RESULT_BYTES = 4000
NUMBER = "turn ######"
NUMBERS = itertools.count()
SCREENSHOT_BYTES = 150_000
USER_AGENTS = {"claude": "claude-cli/2.1.0 (external, cli)", "codex": "codex_cli_rs/0.99.0"}


def file_text(rng: random.Random, language: str) -> str:
    """What an agent gets when it reads a file: short numbered lines with tabs and quotes."""
    lines: list[str] = []
    size = 0
    while size < RESULT_BYTES:
        a, b, c = rng.sample(WORDS["en"], 3)
        code = f'if ({a}_{b}(&{c}, {rng.randrange(999)}) != 0) log("no {a} in {c}");'
        prose = f'// {"".join(rng.choices(WORDS["zh"], k=6))} "{a}" {"".join(rng.choices(WORDS["zh"], k=4))}。'
        lines.append(f"{len(lines) + 1:5}\t    {prose if language == 'zh' else code}\n")
        size += len(lines[-1].encode())
    return "".join(lines)


def tool(rng: random.Random, language: str, dialect: str, number: int) -> dict[str, Any]:
    schema = {"type": "object", "properties": {w: {"type": "string", "description": f"The {w}."} for w in WORDS["en"][:5]}}
    head = {"name": f"tool_{number}", "description": " ".join(rng.choices(WORDS[language], k=120))}
    if dialect == "anthropic":
        return {**head, "input_schema": schema}
    if dialect == "responses":
        return {"type": "function", **head, "strict": False, "parameters": schema}
    return {"type": "function", "function": {**head, "parameters": schema}}


def tool_call(dialect: str, number: int, result: str) -> list[dict[str, Any]]:
    """The assistant's call and the message with its result."""
    name, arguments = f"call_{number}", {"buffer": f"src/{number}.c"}
    if dialect == "anthropic":
        return [{"role": "assistant", "content": [{"type": "text", "text": "Reading on."},
                                                  {"type": "tool_use", "id": name, "name": "tool_1", "input": arguments}]},
                {"role": "user", "content": [{"type": "tool_result", "tool_use_id": name, "content": result}]}]
    if dialect == "responses":
        return [{"type": "function_call", "name": "tool_1", "arguments": json.dumps(arguments), "call_id": name},
                {"type": "function_call_output", "call_id": name, "output": result}]
    call = {"id": name, "type": "function", "function": {"name": "tool_1", "arguments": json.dumps(arguments)}}
    return [{"role": "assistant", "content": "Reading on.", "tool_calls": [call]},
            {"role": "tool", "tool_call_id": name, "content": result}]


def signature(rng: random.Random) -> str:
    return base64.b64encode(rng.randbytes(750)).decode()


def add_reasoning(rng: random.Random, agent: str, step: list[dict[str, Any]]) -> None:
    """Agents send the model's signed reasoning back with each of its calls."""
    if agent == "claude":
        step[0]["content"].insert(0, {"type": "thinking", "thinking": "The bug may be here. " * 10, "signature": signature(rng)})
    elif agent == "codex":
        step.insert(0, {"type": "reasoning", "summary": [], "encrypted_content": signature(rng)})


def settings(rng: random.Random, language: str, agent: str) -> dict[str, Any]:
    if not agent:
        return {"max_tokens": 64}
    prompt = "".join(file_text(rng, language) for _ in range(3))
    if agent == "codex":
        return {"instructions": prompt, "tool_choice": "auto", "store": False, "include": ["reasoning.encrypted_content"]}
    return {"max_tokens": 64, "system": [{"type": "text", "text": prompt, "cache_control": {"type": "ephemeral"}}],
            "metadata": {"user_id": json.dumps({"session_id": "bench"})}, "thinking": {"type": "adaptive"}}


def screenshot(rng: random.Random) -> list[dict[str, Any]]:
    """Message content in Anthropic's dialect. The image has only the header of a PNG."""
    png = b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR\0\0\5\0\0\0\3\0" + rng.randbytes(SCREENSHOT_BYTES)
    return [{"type": "image", "source": {"type": "base64", "media_type": "image/png", "data": base64.b64encode(png).decode()}}]


class Turn:
    """Request bodies of about @size bytes, which all have the same length.

    With @escaped they are ASCII. @agent, a key of USER_AGENTS, adds what that agent sends besides text. Codex always uses
    the Responses API.
    """

    def __init__(self, size: int, language: str, dialect: str, model: str, escaped: bool = False, agent: str = "",
                 image: bool = False, stream: bool = False) -> None:
        def text(value: object) -> bytes:
            return json.dumps(value, ensure_ascii=escaped, separators=(",", ":")).encode()

        rng = random.Random(1)
        dialect = "responses" if agent == "codex" else dialect
        messages: list[dict[str, Any]] = [{"role": "user", "content": screenshot(rng) if image else "Find the bug."}]
        tools = [tool(rng, language, dialect, i) for i in range(TOOLS)]
        if agent == "codex":  # A hard budget makes the gateway remove this default tool from every turn.
            tools.append({"type": "web_search", "external_web_access": False})
        body = {"model": model, **settings(rng, language, agent), "tools": tools,
                "input" if agent == "codex" else "messages": messages, **({"stream": True} if stream else {})}
        size -= len(text(body)) + RESULT_BYTES
        while size > 0:
            step = tool_call(dialect, len(messages), file_text(rng, language))
            add_reasoning(rng, agent, step)
            messages += step
            size -= len(text(step))
        messages += tool_call(dialect, len(messages), f"{NUMBER}\n{file_text(rng, language)}")
        self.before, self.after = text(body).split(NUMBER.encode())

    def next(self) -> bytes:
        return b"%sturn %06d%s" % (self.before, next(NUMBERS) % 10**6, self.after)


def features(same: str, other: str) -> list[dict[str, Any]]:
    """The teams `guarded`, `all` and `modest`, and cached and sticky routes to the model m of the providers @same and @other."""
    checks = [{"type": "pii", "action": "redact", "restore": True}, {"type": "secrets", "action": "block"}]
    made: list[tuple[str, str, dict[str, Any]]] = [
        ("route", name, {"targets": [{"provider": provider, "model": "m"}], "cache": {}})
        for name, provider in (("cached", same), ("cached-other", other))]
    made += [("route", "sticky", {"targets": [{"provider": same, "model": "m"}] * 2, "sticky": "prefix"})]
    # With room for fewer than a thousand turns, the gateway remembers the token count of each one.
    made += [("team", "modest", {}),
             ("budget", "modest", {"match": {"team": "modest"}, "unit": "usd", "limit": 100, "window": {"every": "once"}})]
    for team in ("guarded", "all"):
        match = {"team": team}
        made += [("team", team, {"record_content": team == "all"}),
                 ("budget", team, {"match": match, "unit": "usd", "limit": 10**6, "window": {"every": "once"}, "mode": "hard"}),
                 ("guardrail", team, {"match": match, "on": ["input", "output"], "checks": checks})]
    return [{"kind": kind, "name": name, "spec": spec} for kind, name, spec in made]
