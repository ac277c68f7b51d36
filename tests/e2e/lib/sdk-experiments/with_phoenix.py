"""Runs two experiments and writes a note with Phoenix's unmodified Python client, which prints its links."""

import os

import httpx
from opentelemetry import trace
from phoenix.client import Client

client = Client()
CAPITALS = {"France": "Paris", "Peru": "Lima"}
dataset = client.datasets.create_dataset(name="world capitals", inputs=[{"country": name} for name in CAPITALS],
                                         outputs=[{"capital": capital} for capital in CAPITALS.values()])


def look_up(input: dict[str, str]) -> str:
    """Calls a model through the gateway, within the task's trace."""
    task = trace.get_current_span().get_span_context()
    headers = {"authorization": f"Bearer {os.environ['PHOENIX_API_KEY']}",
               "traceparent": f"00-{task.trace_id:032x}-{task.span_id:016x}-01",
               "x-quorate-metadata": '{"dataset": "world capitals"}'}
    body = {"model": "sim/echo", "max_tokens": 20, "messages": [{"role": "user", "content": input["country"]}]}
    url = f"{os.environ['PHOENIX_COLLECTOR_ENDPOINT']}/v1/chat/completions"
    httpx.post(url, headers=headers, json=body, timeout=60).raise_for_status()
    spans.append(f"{task.span_id:016x}")
    return CAPITALS[input["country"]]


def correct(output: str, expected: dict[str, str]) -> bool:
    return output == expected["capital"]


spans: list[str] = []
client.experiments.run_experiment(dataset=dataset, task=lambda input: "Paris", evaluators=[correct], experiment_name="guess")
client.experiments.run_experiment(dataset=dataset, task=look_up, evaluators=[correct], experiment_name="look up", repetitions=2)
client.spans.add_span_note(span_id=spans[0], note="Checked by hand.")
print(f"noted span {spans[0]}")
