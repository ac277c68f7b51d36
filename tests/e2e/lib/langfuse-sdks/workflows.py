"""Runs the workflows of Langfuse's unmodified Python SDK against the gateway that the environment names."""

import base64
import json
import time
from datetime import UTC, datetime, timedelta
from typing import Any

from langfuse import Evaluation, get_client
from langfuse.api import ConfigCategory

langfuse = get_client()
api = langfuse.api
since = datetime.now(UTC) - timedelta(hours=1)

with langfuse.start_as_current_observation(name="answer", input="What is Raft?") as root:
    with root.start_as_current_observation(name="call", as_type="generation", model="small") as call:
        call.update(usage_details={"input": 5, "output": 2}, cost_details={"input": 0.5, "output": 0.25})
    url = langfuse.get_trace_url()
langfuse.flush()

costly = json.dumps([{"type": "number", "column": "totalCost", "operator": ">", "value": 0.5}])
found = api.observations.get_many(filter=costly, from_start_time=since, fields="basic,usage,model").data
assert [(o.name, o.total_cost) for o in found] == [("call", 0.75)], found
query = {
    "view": "observations",
    "dimensions": [{"field": "providedModelName"}],
    "metrics": [{"measure": "totalCost", "aggregation": "sum"}, {"measure": "latency", "aggregation": "p95"}],
    "timeDimension": {"granularity": "day"},
    "fromTimestamp": since.isoformat(),
    "toTimestamp": (since + timedelta(hours=2)).isoformat(),
}
rows = api.metrics.metrics(query=json.dumps(query)).data
assert {r["providedModelName"]: r["sum_totalCost"] for r in rows} == {None: 0, "small": 0.75}, rows

config = api.score_configs.create(name="tone", data_type="CATEGORICAL", categories=[ConfigCategory(label="kind", value=1)])
queue = api.annotation_queues.create_queue(name="review", score_config_ids=[config.id])
item = api.annotation_queues.create_queue_item(queue.id, object_id=root.trace_id, object_type="TRACE")
for tone in ("kind", "unheard of"):
    langfuse.create_score(trace_id=root.trace_id, name="tone", value=tone, config_id=config.id)
langfuse.flush()
assert [s.value for s in api.scores.get_many(config_id=config.id).data] == ["kind"]
assert api.annotation_queues.update_queue_item(queue.id, item.id, status="COMPLETED").completed_at
api.comments.create(project_id=api.projects.get().data[0].id, object_type="TRACE", object_id=root.trace_id, content="Fine.")
assert [c.content for c in api.comments.get(object_type="TRACE", object_id=root.trace_id).data] == ["Fine."]


def task(*, item: Any, **_: Any) -> str:
    return str(item.input).upper()


def exact(*, output: Any, expected_output: Any, **_: Any) -> Evaluation:
    return Evaluation(name="exact", value=float(output == expected_output))


def size(*, item_results: list[Any], **_: Any) -> Evaluation:
    return Evaluation(name="size", value=len(item_results))


langfuse.create_dataset(name="two words")
langfuse.create_dataset_item(dataset_name="two words", id="a", input="a", expected_output="A")
then = langfuse.create_dataset_item(dataset_name="two words", id="b", input="b", expected_output="X").updated_at
while datetime.now(UTC) < then + timedelta(milliseconds=50):
    time.sleep(0.01)
langfuse.create_dataset_item(dataset_name="two words", id="b", input="changed")
dataset = langfuse.get_dataset("two words", version=then)
result = dataset.run_experiment(name="upper", run_name="first", description="A trial.", task=task, evaluators=[exact],
                                run_evaluators=[size], metadata={"model": "none"})
langfuse.flush()
(experiment,) = api.experiments.list(from_start_time=since, dataset_id=dataset.id, fields="core,metadata,scores").data
assert (experiment.id, experiment.item_count) == (result.experiment_id, 2), experiment
assert (experiment.name, experiment.description) == ("first", "A trial."), experiment
assert (experiment.metadata, [(s.name, s.value) for s in experiment.scores]) == ({"model": "none"}, [("size", 2)]), experiment
items = api.experiments.list_items(from_start_time=since, experiment_id=experiment.id, fields="dataset,io,scores").data
outcomes = sorted((i.input, i.output, i.expected_output, i.scores[0].value) for i in items)
assert outcomes == [("a", "A", "A", 1), ("b", "B", "X", 0)], items

image = bytes(range(256)) * 400
uri = "data:image/png;base64," + base64.b64encode(image).decode()
with langfuse.start_as_current_observation(name="look", input=[uri]) as look:
    pass
langfuse.flush()
stored = json.loads(api.observations.get_many(trace_id=look.trace_id, fields="io").data[0].input)
assert stored[0].startswith("@@@langfuseMedia:"), stored
seen = langfuse.resolve_media_references(obj=stored, resolve_with="base64_data_uri")
assert seen == [uri]

api.trace.delete(root.trace_id)
assert api.observations.get_many(trace_id=root.trace_id).data == []
print(url)
