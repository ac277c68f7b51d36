"""Writes seeded values with Phoenix's client, and reads them back through every call that returns them.

The last line of output is what it has read, without the ids and times that a server chooses, so that two servers can be compared.
"""

import csv
import io
import json
import os
import tempfile
import time
from collections.abc import Callable
from datetime import datetime, timedelta
from typing import Any

import httpx
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from phoenix.client import Client
from phoenix.client.types import PromptVersion
from values import TEXTS, fraction, record, rng, same, scalar, schema, text, value

URL, HEADERS = os.environ["URL"], {"authorization": f"Bearer {os.environ['KEY']}"}
START = datetime.fromisoformat(os.environ["START"])
# The hook removes the client's own timeouts, which are too short for a busy machine.
http = httpx.Client(base_url=URL, headers=HEADERS, event_hooks={"request": [lambda r: r.extensions.pop("timeout")]})
client = Client(http_client=http)
transcript: dict[str, Any] = {}


def pick(items: Any, fields: str) -> list[dict[str, Any]]:
    return [{field: item.get(field) for field in fields.split()} for item in items]


def note_error(what: str, call: Callable[[], Any]) -> None:
    try:
        call()
    except httpx.HTTPStatusError as error:
        transcript[what] = error.response.status_code
    except ValueError as error:
        transcript[what] = type(error).__name__
    assert what in transcript, f"{what} was accepted"


def stored_spans(project: str, n: int) -> list[Any]:
    """Waits for the spans, which Phoenix stores after its response."""
    deadline = time.monotonic() + 120
    while (page := http.get(f"v1/projects/{project}/spans")).status_code == 404 or len(page.json()["data"]) < n:
        assert time.monotonic() < deadline, f"{project} has fewer than {n} spans"
        time.sleep(0.2)
    read = sorted(client.spans.get_spans(project_identifier=project), key=lambda span: span["name"])
    for span in read:
        span["attributes"].pop("openinference.span.kind", None)  # Quorate repeats span_kind there.
    return read


def dotted(key: str, v: Any) -> dict[str, Any]:
    if not isinstance(v, dict | list):
        return {key[1:]: v}
    members = v.items() if isinstance(v, dict) else enumerate(v)
    return {k: leaf for name, member in members for k, leaf in dotted(f"{key}.{name}", member).items()}


def attributes() -> dict[str, Any]:
    tokens, messages = {"prompt": 7, "completion": 2, "total": 9}, [{"message": {"role": "user", "content": text()}}]
    return {
        "llm": {"model_name": "small", "token_count": tokens, "input_messages": messages},
        "input": {"value": text()},
        "user": {"id": "ada"},
        "session": {"id": "chat"},
        "retrieval": {"documents": [{"document": {"content": text(), "score": fraction()}} for _ in range(2)]},
        "metadata": {"tier": scalar(), "deep": {"er": scalar()}},
        "own": {"text": text(), "scalar": scalar()},
    }


def spans() -> None:
    nested = [attributes() for _ in range(10)]
    written = [
        {
            "name": f"span {n}",
            "context": {"trace_id": rng.randbytes(16).hex(), "span_id": rng.randbytes(8).hex()},
            "span_kind": rng.choice(["LLM", "RETRIEVER", "RERANKER", "CHAIN"]),
            "start_time": (START + timedelta(seconds=n)).isoformat(),
            "end_time": (START + timedelta(seconds=n + 1)).isoformat(),
            "status_code": rng.choice(["OK", "ERROR"]),
            "status_message": text(),
            "attributes": dotted("", given),
            "events": [{"name": "seen", "timestamp": START.isoformat(), "attributes": {"text": text(), "scalar": scalar()}}],
        }
        for n, given in enumerate(nested)
    ]
    sent = [span | {"attributes": nested[n]} if n % 2 else span for n, span in enumerate(written)]
    transcript["queued"] = client.spans.log_spans(project_identifier="shop", spans=sent)
    transcript["spans"] = pick(stored_spans("shop", len(sent)), " ".join(written[0]))
    same("spans", transcript["spans"], written, ordered=False)
    transcript["by user"] = pick(client.spans.get_spans(project_identifier="shop", attributes={"user.id": "ada"}), "name")
    transcript["traces"] = pick(client.traces.get_traces(project_identifier="shop"), "trace_id start_time end_time")
    transcript["session"] = pick(client.sessions.get(session_id="chat")["traces"], "trace_id start_time end_time")
    table = client.spans.get_spans_dataframe(project_identifier="shop").sort_values("name")
    for key in ("metadata", "own"):
        same(f"the column {key}", list(table[f"attributes.{key}"]), [given[key] for given in nested], ordered=False)
    # Quorate has the common columns even if they are empty.
    transcript["table"] = table.dropna(axis="columns", how="all").filter(regex="^attributes|^name|^status").to_dict("records")
    annotations(written[0]["context"]["span_id"])


def exported_spans() -> None:
    provider = TracerProvider(resource=Resource({"openinference.project.name": "exported"}))
    provider.add_span_processor(SimpleSpanProcessor(OTLPSpanExporter(f"{URL}/v1/traces", headers=HEADERS, timeout=120)))
    given = attributes() | {"own": {f"text{n}": text for n, text in enumerate(TEXTS)}}
    encoded = dotted("", given | {"metadata": json.dumps(given["metadata"])})
    provider.get_tracer("test").start_span("exported", attributes=encoded).end()
    same("exported attributes", stored_spans("exported", 1)[0]["attributes"], dotted("", given), ordered=False)


def annotations(span: str) -> None:
    results = [{"label": text(), "score": score, "explanation": text()} for score in (0.0, 1.0, rng.random())]
    written = [
        {"span_id": span, "name": f"a{n}", "annotator_kind": "LLM", "identifier": text(), "result": result, "metadata": record()}
        for n, result in enumerate(results)
    ]
    client.spans.log_span_annotations(span_annotations=written, sync=True)
    read = client.spans.get_span_annotations(span_ids=[span], project_identifier="shop", limit=2)
    same("annotations", sorted(pick(read, " ".join(written[0])), key=lambda a: a["name"]), written)


def datasets() -> None:
    ids = ["case-1", "größe/2", "7", rng.randbytes(8).hex(), rng.randbytes(12).hex()]
    written, fields = (
        [{"id": i, "input": record(), "output": record(), "metadata": record()} for i in ids],
        "id input output metadata",
    )
    made = client.datasets.create_dataset(name="größe/two words", examples=written, dataset_description="First.")
    lines = [json.loads(line) for line in http.get(f"v1/datasets/{made.id}/jsonl").text.splitlines()]
    for read in (made.examples, client.datasets.get_dataset(dataset=made.name).examples, lines):
        same("examples", pick(read, fields), written)
    same(
        "an unchanged upload", client.datasets.create_dataset(name=made.name, examples=made.examples).version_id, made.version_id
    )
    more = [written[1] | {"output": record()}, {"input": record(), "output": {}}]
    later = client.datasets.add_examples_to_dataset(dataset=made, examples=more)
    transcript["appended"] = [
        [e["id"] == e["node_id"] or e["id"], e["input"], e["output"], e["metadata"]] for e in later.examples
    ]
    same(
        "the first version",
        pick(client.datasets.get_dataset(dataset=made.id, version_id=made.version_id).examples, fields),
        written,
    )
    transcript["versions"] = len(client.datasets.get_dataset_versions(dataset=made.id))
    again = {"action": "create", "name": made.name, "inputs": [{}]}
    note_error("a taken name", http.post("v1/datasets/upload?sync=true", json=again).raise_for_status)
    experiments(made)


def tables() -> None:
    written = [{"q": q, "in": {"list": [scalar()]}} for q in TEXTS if q[0] not in "[{"] + [{"q": "alone"}]
    made = client.datasets.create_dataset(name="texts", inputs=written, dataset_description="Texts.")
    export = http.get(f"v1/datasets/{made.id}/csv").text
    # Quorate has the column of splits even if there are none.
    transcript["columns"] = [name for name in next(csv.reader(io.StringIO(export))) if name != "splits"]
    with tempfile.NamedTemporaryFile("w", suffix=".csv", encoding="utf-8") as file:
        print(export, end="", file=file, flush=True)
        copy = client.datasets.create_dataset(
            name="copy", csv_file_path=file.name, input_keys=["input.q", "input.in.list"], dataset_description="A copy."
        )
    same("an export that is uploaded again", [e["input"] for e in copy.examples], written, ordered=False)
    transcript["datasets"] = pick(client.datasets.list(), "name description metadata example_count")


def experiments(dataset: Any) -> None:
    api, metadata, outputs = client.experiments, record(), [value() for _ in dataset.examples]
    made = api.create(dataset_id=dataset.id, dataset_version_id=dataset.version_id, experiment_metadata=metadata)

    def log(n: int, **outcome: Any) -> Any:
        at, example = START + timedelta(seconds=n), dataset.examples[n]["node_id"]
        return api.log_run(experiment_id=made["id"], dataset_example_id=example, start_time=at, end_time=at, **outcome)

    log(0, output=None, error="It timed out.")
    for n, output in enumerate(outputs):
        run = log(n, output=output)
        api.log_evaluation(experiment_run_id=run["id"], name="good", score=n / 4, label=text(), metadata=record())
    note_error("a repeated run", lambda: log(0, output="again"))
    read = [api.get(experiment_id=made["id"]), *api.list(dataset_id=dataset.id)]
    same("experiment", [e["metadata"] for e in read], [metadata] * 2)
    transcript["counts"] = pick(read, "example_count successful_run_count failed_run_count missing_run_count")
    ran = api.get_experiment(experiment_id=made["id"])
    same("runs", [run["output"] for run in ran["task_runs"]], outputs[::-1])
    transcript["evaluations"] = [[e.name, e.annotator_kind, e.result, e.metadata] for e in ran["evaluation_runs"]]
    export = http.get(f"v1/experiments/{made['id']}/json").json()
    transcript["export"] = pick(export, "repetition_number input reference_output output error")
    api.resume_evaluation(experiment_id=made["id"], evaluators={"id": lambda example: example["id"]}, print_summary=False)
    labels = [e.result["label"] for e in api.get_experiment(experiment_id=made["id"])["evaluation_runs"] if e.name == "id"]
    transcript["evaluated"] = len(labels)


def prompts() -> None:
    written = {
        "model": "small",
        "messages": [{"role": "user", "content": text()}],
        "temperature": rng.random(),
        "tools": [{"type": "function", "function": {"name": "find", "parameters": schema()}}],
        "response_format": {"type": "json_schema", "json_schema": {"name": "reply", "schema": schema()}},
    }
    api, metadata = client.prompts, record()
    first, second = (api.create(name="greet", version=PromptVersion.from_openai(written), prompt_metadata=metadata) for _ in "12")
    assert first.id != second.id
    api.tags.create(prompt_version_id=first.id, name="live", description="In use.")
    latest, tagged = api.get(prompt_identifier="greet"), api.get(prompt_identifier="greet", tag="live")
    for read in (first, latest, tagged, api.get(prompt_version_id=first.id)):
        same("prompt", pick([read.format()], " ".join(written)), [written], ordered=False)
        same(
            "schema",
            read.format()["response_format"]["json_schema"]["schema"],
            written["response_format"]["json_schema"]["schema"],
        )
    same("the prompt's metadata", api.update(prompt_identifier="greet", prompt_description="New.")["metadata"], metadata)
    transcript["tags"] = pick(api.tags.list(prompt_version_id=first.id), "name description")


for part in (spans, exported_spans, datasets, tables, prompts):
    part()
note_error("no prompt", lambda: client.prompts.get(prompt_identifier="none"))
note_error("no dataset", lambda: client.datasets.get_dataset(dataset="none"))
note_error("no project", lambda: client.projects.get(project_name="none"))
note_error("no session", lambda: client.sessions.get(session_id="none"))
print(json.dumps(transcript))
