"""Runs a conversation with a tool through Google's SDK, and prints the final texts for interactions.test.mjs."""

import json
import sys
from typing import Any

from google import genai

WEATHER = {"type": "function", "name": "weather", "parameters": {"type": "object", "properties": {"city": {"type": "string"}}}}


def converse(client: genai.Client, model: str, store: bool, stream: bool) -> str:
    config = {"thinking_level": "low"}
    settings: dict[str, Any] = {"model": model, "tools": [WEATHER], "store": store, "generation_config": config}
    history: list[Any] = [{"type": "user_input", "content": [{"type": "text", "text": "Rain?"}]}]
    first = client.interactions.create(input=history, **settings)
    call = next(step for step in first.steps if step.type == "function_call")
    result = {"type": "function_result", "call_id": call.id, "name": call.name, "result": "dry"}
    if store:
        assert client.interactions.get(first.id).steps == first.steps
        settings.update(previous_interaction_id=first.id, input=[result])
    else:
        settings.update(input=[*history, *first.steps, result])
    if not stream:
        return client.interactions.create(**settings).output_text
    events = list(client.interactions.create(stream=True, **settings))
    assert events[-1].interaction.status == "completed"
    if store:
        client.interactions.delete(events[-1].interaction.id)
    return "".join(e.delta.text for e in events if e.event_type == "step.delta" and e.delta.type == "text")


def main(url: str, key: str, *models: str) -> None:
    client = genai.Client(api_key=key, http_options={"base_url": url})
    both = (False, True)
    print(json.dumps({model: [converse(client, model, store, stream) for store in both for stream in both] for model in models}))


if __name__ == "__main__":
    main(*sys.argv[1:])
