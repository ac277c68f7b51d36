"""Writes seeded values with Langfuse's Python SDK, and reads them back through every call that returns them."""

import json
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any

from langfuse import get_client, propagate_attributes
from langfuse.api.core import ApiError
from values import record, rng, same, scalar, schema, text, value

langfuse = get_client()
api = langfuse.api
NAME = "größe/two words"
since = datetime.now(UTC) - timedelta(hours=1)


def refused(status: int, call: Callable[[], Any]) -> None:
    try:
        call()
    except ApiError as error:
        same("the error", [error.status_code, bool(error.body["message"])], [status, True])
    else:
        raise AssertionError(f"expected {status}")


def observations() -> None:
    prompt = langfuse.create_prompt(name="linked", prompt="Hi")
    for n in range(12):
        shared, given, result, metadata, parameters = {"shared": scalar()}, record(), text(), record(), {"z": scalar(), "a": 1}
        with propagate_attributes(metadata=shared), langfuse.start_as_current_observation(name=f"root {n}") as root:
            call = root.start_observation(name="call", as_type="generation", input=given, metadata=metadata, prompt=prompt)
            call.update(output=result, model_parameters=parameters).end()
        langfuse.flush()
        [o] = api.observations.get_many(trace_id=root.trace_id, name="call", fields="io,metadata,model,prompt,trace_context").data
        same("content", [json.loads(o.input), o.output, o.model_parameters], [given, result, parameters])
        same("metadata", o.metadata, shared | metadata)
        same("context", [o.trace_name, o.prompt_name, o.prompt_version, bool(o.prompt_id)], [f"root {n}", "linked", 1, True])


def scores() -> None:
    trace, written, read = langfuse.create_trace_id(), {}, {}
    kinds = [("NUMERIC", 0.0), ("NUMERIC", rng.random()), ("BOOLEAN", False), ("BOOLEAN", True)]
    for n, (kind, given) in enumerate([*kinds, *((kind, text()) for kind in ["CATEGORICAL", "TEXT"] * 4)]):
        written[f"s{n}"] = fields = {"value": given, "comment": text(), "metadata": record(), "timestamp": since}
        langfuse.create_score(trace_id=trace, name=f"s{n}", data_type=kind, **fields)
    langfuse.flush()
    cursor = None
    while cursor or not read:  # All scores have one timestamp, so the pages must break ties.
        page = api.scores.get_many(trace_id=trace, fields="details", limit=5, cursor=cursor)
        assert page.data
        for score in page.data:
            assert score.name not in read
            read[score.name] = {field: getattr(score, field) for field in fields}
        cursor = page.meta.cursor
    same("scores", sorted(read.items()), sorted(written.items()))


def prompts() -> None:
    messages, config = [{"role": "user", "content": text()}], record() | {"schema": schema(), "seed": 2**53 + 1}
    for version in (1, 2):
        made = langfuse.create_prompt(name=NAME, type="chat", prompt=messages, config=config, labels=["production"])
        for p in (made, *(langfuse.get_prompt(NAME, type="chat", version=v, cache_ttl_seconds=0) for v in (None, version))):
            same("prompt", [p.name, p.version, p.compile(), p.config], [NAME, version, messages, config])
    same("an older version", api.prompts.get(NAME, version=1).config, config)
    same("listed prompt", [[p.versions, p.last_config] for p in api.prompts.list(name=NAME).data], [[[1, 2], config]])
    same("labels", api.prompt_version.update(NAME, 2, remove_labels=["production"]).labels, ["latest"])
    refused(404, lambda: api.prompts.get(NAME))


def datasets() -> None:
    about = {"name": NAME, "description": text(), "metadata": record(), "input_schema": schema()}
    for d in (langfuse.create_dataset(**about), langfuse.get_dataset(NAME), *api.datasets.list().data):
        same("dataset", {field: getattr(d, field) for field in about}, about)
    items = [{"id": f"case {n}", "input": record(), "expected_output": value(), "metadata": record()} for n in range(8)]
    for item in items:
        for i in (langfuse.create_dataset_item(dataset_name=NAME, **item), api.dataset_items.get(item["id"])):
            same("item", {field: getattr(i, field) for field in item}, item)
    items[0]["input"] = record()
    langfuse.create_dataset_item(dataset_name=NAME, id=items[0]["id"], input=items[0]["input"])
    dataset = langfuse.get_dataset(NAME, fetch_items_page_size=3)
    same("items", [{field: getattr(i, field) for field in item} for i in dataset.items], items[::-1])

    metadata = {"z": scalar(), "a": scalar()}
    dataset.run_experiment(name="echo", metadata=metadata, task=lambda *, item, **_: item.metadata)
    langfuse.flush()
    same("experiment", [e.metadata for e in api.experiments.list(from_start_time=since, fields="metadata").data], [metadata])
    runs = api.experiments.list_items(from_start_time=since, fields="io").data
    written = [[i["id"], i["input"], i["metadata"]] for i in items]
    same("runs", sorted([r.experiment_item_id, r.input, r.output] for r in runs), written)


for part in (observations, scores, prompts, datasets):
    part()
refused(404, lambda: api.datasets.get("none"))
refused(501, api.evaluators.list)
