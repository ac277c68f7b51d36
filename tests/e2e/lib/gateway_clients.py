"""Calls the gateway with other gateways' Python clients, and prints the results for the tests in ../migration."""
import io
import json
import os
import sys
import time
from collections.abc import Callable
from typing import Any
from urllib.parse import urlsplit

URL, KEY = os.environ["GATEWAY"], os.environ["KEY"]
MESSAGES = [{"role": "user", "content": "hi"}]


def block_other_hosts(event: str, args: tuple[Any, ...]) -> None:
    """Blocks lookups and connections to anything but the gateway, because these SDKs have built-in remote addresses."""
    to = args[:2] if event == "socket.getaddrinfo" else args[1][:2] if event == "socket.connect" else None
    if to not in (None, (urlsplit(URL).hostname, urlsplit(URL).port)):
        raise OSError(f"{to} is not the gateway")


def by_litellm() -> dict[str, object]:
    from litellm.proxy._types import LiteLLM_VerificationToken
    from litellm.proxy.client import Client
    from litellm.proxy.client.health import HealthManagementClient
    from litellm.types.router import Deployment

    client = Client(base_url=URL, api_key=KEY)
    info = client.keys.info(KEY)["info"]
    key = LiteLLM_VerificationToken.model_validate(info)
    return {
        "key": [key.key_alias, key.max_budget, key.rpm_limit],
        "unknown": sorted(set(info) - set(LiteLLM_VerificationToken.model_fields)),
        "models": sorted(Deployment(**entry).model_info.id for entry in client.models.info()),
        "price": client.models.get(model_name="chat")["model_info"]["input_cost_per_token"],
        "ready": HealthManagementClient(URL).get_readiness()["status"],
    }


def by_openrouter() -> dict[str, object]:
    from openrouter import OpenRouter, errors

    def failure(call: Callable[..., object], **args: object) -> str | None:
        try:
            call(**args)
        except errors.OpenRouterError as e:
            return type(e).__name__
        return None

    client = OpenRouter(api_key=KEY, server_url=f"{URL}/api/v1", retry_config=None)
    page = client.models.list(limit=2)
    models: dict[str, list[str]] = {}
    while page is not None:
        models |= {m.id: m.endpoints for m in page.result.data}
        page = page.next()
    return {
        "endpoints": [models["chat"], models["vectors"]],
        "cost": client.chat.send(model="chat", messages=MESSAGES).usage.cost,
        "stream": [p.usage.cost for p in client.chat.send(model="chat", messages=MESSAGES, stream=True) if p.usage],
        "errors": [failure(client.chat.send, model=m, messages=MESSAGES) for m in ("none", "shop/rejects", "shop/capped")],
    }


def by_litellm_reports() -> dict[str, object]:
    from litellm.proxy._types import LiteLLM_SpendLogs
    from litellm.proxy.client import Client
    from litellm.types.proxy.management_endpoints.common_daily_activity import SpendAnalyticsPaginatedResponse

    http = Client(base_url=URL, api_key=KEY).http
    # LiteLLM returns these two columns parsed, although its type takes them as JSON text.
    logs = http.request("GET", "/spend/logs")
    rows = [row | {name: json.dumps(row[name]) for name in ("metadata", "request_tags")} for row in logs]
    spent = {"logs": sum(LiteLLM_SpendLogs(**row).spend for row in rows)}
    for kind in ("user", "team"):
        body = http.request("GET", f"/{kind}/daily/activity?start_date=2020-01-01&end_date=2999-01-01")
        report = SpendAnalyticsPaginatedResponse.model_validate(body, extra="forbid")
        spent[kind] = sum(e.metrics.spend for day in report.results for e in day.breakdown.entities.values())
    return {name: round(usd * 1e6) for name, usd in spent.items()}


def by_openrouter_keys() -> dict[str, object]:
    from openrouter import OpenRouter, errors

    keys = OpenRouter(api_key=KEY, server_url=f"{URL}/api/v1", retry_config=None).api_keys
    made = keys.create(name="python", limit=1, limit_reset="monthly")
    own = OpenRouter(api_key=made.key, server_url=f"{URL}/api/v1", retry_config=None)
    seen = [made.data, keys.update(hash=made.data.hash, limit=2).data, keys.get(hash=made.data.hash).data]
    seen.append(own.api_keys.get_current_key_metadata().data)
    page = keys.list()
    while page is not None:
        seen += [key for key in page.result.data if key.name == "python"]
        page = page.next()
    response = own.chat.send(model="chat", messages=MESSAGES, max_tokens=10)
    cost, deadline = None, time.monotonic() + 60
    while cost is None and time.monotonic() < deadline:
        try:
            cost = own.generations.get_generation(id=response.id).data.total_cost
        except errors.NotFoundResponseError:
            time.sleep(0.05)
    keys.delete(hash=made.data.hash)
    return {"limits": [key.limit for key in seen], "cost": cost}


def by_portkey() -> dict[str, object]:
    from portkey_ai import Portkey

    client = Portkey(api_key=KEY, base_url=f"{URL}/v1", calculate_audio_duration=False)
    audio = io.BytesIO(b"ID3")
    audio.name = "a.mp3"
    return {
        "speech": client.audio.speech.create(model="@shop/tts", input="hi", voice="alloy").content.decode(),
        "text": client.audio.transcriptions.create(model="@shop/whisper", file=audio).text,
        "listed": "chat" in [m.id for m in client.models.list().data],
    }


sys.addaudithook(block_other_hosts)
print(json.dumps(globals()["by_" + sys.argv[1].replace("-", "_")]()))
