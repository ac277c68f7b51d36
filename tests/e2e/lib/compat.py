"""Calls the gateway with the LiteLLM and Portkey SDKs, and prints the results for compat.test.mjs."""
import json
import os
import sys
from typing import Any
from urllib.parse import urlsplit

URL, KEY = os.environ["GATEWAY"], os.environ["KEY"]
MESSAGES = [{"role": "user", "content": "one two"}]


def block_other_hosts(event: str, args: tuple[Any, ...]) -> None:
    """Blocks lookups and connections to anything but the gateway, because these SDKs have built-in remote addresses."""
    to = args[:2] if event == "socket.getaddrinfo" else args[1][:2] if event == "socket.connect" else None
    if to not in (None, (urlsplit(URL).hostname, urlsplit(URL).port)):
        raise OSError(f"{to} is not the gateway")


def text_of(answer: Any) -> str:
    return answer.choices[0].message.content


def streamed(parts: Any) -> str:
    return "".join(p.choices[0].delta.content or "" for p in parts if p.choices)


def by_litellm() -> dict[str, object]:
    import litellm

    def chat(model: str, path: str = "", **more: object) -> Any:
        return litellm.completion(model, MESSAGES, api_base=URL + path, api_key=KEY, **more)

    whole = chat("litellm_proxy/broken", user="u9", extra_headers={"x-litellm-tags": "a,b"}, extra_body={
        "fallbacks": ["shop/dear"], "cache": {"ttl": 60, "no-cache": True}, "metadata": {"tags": ["x"]}})
    to = {"api_base": URL, "api_key": KEY}
    return {
        "fallback": text_of(whole),
        "cost": whole._hidden_params["response_cost"],
        "openai": text_of(chat("openai/smart", "/v1")),
        "stream": streamed(chat("litellm_proxy/smart", stream=True)),
        "responses": litellm.responses(model="litellm_proxy/smart", input="hi", **to).output_text,
        "embedding": litellm.embedding("litellm_proxy/shop/e", ["x"], **to).data[0]["embedding"],
        "openrouter": text_of(chat("openrouter/broken", "/api/v1", models=["shop/cheap"], route="fallback")),
    }


def by_portkey() -> dict[str, object]:
    from portkey_ai import Portkey

    client = Portkey(api_key=KEY, base_url=f"{URL}/v1", metadata={"_user": "u9"})
    config = {"strategy": {"mode": "fallback"}, "targets": [{"provider": "@gone"}, {"provider": "@shop"}]}
    whole = client.with_options(config=config, trace_id="t1").chat.completions.create(model="dear", messages=MESSAGES)
    return {
        "fallback": text_of(whole),
        "option": whole.get_headers()["last-used-option-index"],
        "trace": whole.get_headers()["trace-id"],
        "slug": text_of(client.chat.completions.create(model="@sim/echo", messages=MESSAGES)),
        "stream": streamed(client.chat.completions.create(model="smart", messages=MESSAGES, stream=True)),
        "responses": client.responses.create(model="smart", input="hi").output[0].content[0].text,
        "embedding": client.embeddings.create(model="@shop/e", input="x").data[0].embedding,
    }


sys.addaudithook(block_other_hosts)
print(json.dumps({"litellm": by_litellm(), "portkey": by_portkey()}))
