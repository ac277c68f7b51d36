"""Streams two requests to each model with OpenAI's SDK, and prints what its accumulators make of them.

Usage: accumulate.py URL KEY MODEL..."""
import json
import sys

from openai import OpenAI


def ask(client: OpenAI, model: str) -> list[str | None]:
    with client.chat.completions.stream(model=model, messages=[{"role": "user", "content": "What is it?"}]) as chunks:
        message = chunks.get_final_completion().choices[0].message
    with client.responses.stream(model=model, input="What is it?") as events:
        return [message.role, message.content, events.get_final_response().output_text]


url, key, *models = sys.argv[1:]
print(json.dumps([ask(OpenAI(base_url=f"{url}/v1", api_key=key, max_retries=0), model) for model in models]))
