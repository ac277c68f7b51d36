"""Runs experiments, uses a prompt and writes comments with Langfuse's unmodified Python SDK. Prints its links as JSON."""

import json
import os
from typing import Any

import httpx
from langfuse import Evaluation, get_client, propagate_attributes

langfuse = get_client()
CAPITALS = {"France": "Paris", "Peru": "Lima", "Kenya": "Nairobi"}
prompt = langfuse.create_prompt(name="faq/answer", prompt="What is the capital of {{country}}?", labels=["production"])


def ask(country: str, dataset: str) -> str:
    """Calls a model through the gateway, which joins the request with this span."""
    with langfuse.start_as_current_observation(name="ask", as_type="generation", model="sim/echo", prompt=prompt) as call:
        headers = {"authorization": f"Bearer {os.environ['LANGFUSE_SECRET_KEY']}",
                   "traceparent": f"00-{call.trace_id}-{call.id}-01", "x-quorate-metadata": json.dumps({"dataset": dataset})}
        messages = [{"role": "user", "content": prompt.compile(country=country)}]
        body = {"model": "sim/echo", "max_tokens": 20, "messages": messages}
        response = httpx.post(f"{os.environ['LANGFUSE_BASE_URL']}/v1/chat/completions", headers=headers, json=body, timeout=60)
        usage = response.raise_for_status().json()["usage"]
        call.update(usage_details={"input": usage["prompt_tokens"], "output": usage["completion_tokens"]})
        return str(call.id)


def guess(*, item: Any, **_: Any) -> str:
    if item.input == "Kenya":
        raise RuntimeError("Never heard of it.")
    return "Paris"


def look_up(*, item: Any, **_: Any) -> str:
    ask(item.input, "golden")
    return CAPITALS[item.input]


def correct(*, output: Any, expected_output: Any, **_: Any) -> Evaluation:
    with langfuse.start_as_current_observation(name="judge", as_type="generation", model="large", cost_details={"total": 5}):
        return Evaluation(name="correct", value=output == expected_output, data_type="BOOLEAN", comment=f"Got {output}.")


def answered(*, item_results: list[Any], **_: Any) -> Evaluation:
    return Evaluation(name="answered", value=len(item_results))


langfuse.create_dataset(name="golden")
for name, capital in CAPITALS.items():
    langfuse.create_dataset_item(dataset_name="golden", input=name, expected_output=capital)
dataset = langfuse.get_dataset("golden")
links = {}
for name, task in (("guess", guess), ("look up", look_up)):
    result = dataset.run_experiment(name=name, run_name=name, task=task, evaluators=[correct], run_evaluators=[answered])
    links[name] = result.experiment_url
own: Any = [{"input": "Chile", "expected_output": "Santiago"}]
links["own"] = langfuse.run_experiment(name="own", run_name="own data", data=own, task=lambda **_: "Valparaiso").experiment_url

with langfuse.start_as_current_observation(name="chat", input="Hello") as root, propagate_attributes(session_id="visit"):
    span = ask("Chile", "none")
    links["trace"] = langfuse.get_trace_url()
langfuse.flush()
project = langfuse.api.projects.get().data[0].id
for kind, target in (("TRACE", root.trace_id), ("OBSERVATION", span), ("SESSION", "visit"), ("PROMPT", "faq/answer")):
    langfuse.api.comments.create(project_id=project, object_type=kind, object_id=target, content=f"About this {kind.lower()}.",
                                 author_user_id="ada")
print(json.dumps(links))
