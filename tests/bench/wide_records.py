"""Rows of script/bench wide for traces, scores, datasets, experiments and prompts."""
import json
import os
import re
import shutil
import time
from functools import partial
from pathlib import Path
from typing import Any

from servers import ROOT, fail
from world import Row, Scene, World, admin, command, page

SPANS, BATCH = 10, 1000
TEAM: dict[str, Any] = {"record_content": True, "protect_records": False,
                        "quotas": {"spans_per_second": 10**6, "ingest_size_per_second": "1GiB"}}
LANGFUSE = "/api/public"


# --- traces and scores ---

def send_spans(w: World, n: int) -> list[str]:
    """Returns the ids of their traces. Ten traces are a session, and a hundred have the same user."""
    ids, began = [w.rng.randbytes(16).hex() for _ in range(n // SPANS)], time.time_ns() - 600 * 10**9

    def span(i: int, j: int) -> str:
        values = {"input.value": w.text(6), **({"gen_ai.operation.name": "chat", "gen_ai.request.model": "m"} if j else
                                               {"session.id": f"s{ids[i - i % 10]}", "user.id": f"u{ids[i - i % 100]}"})}
        attributes = ",".join(f'{{"key":"{k}","value":{{"stringValue":"{v}"}}}}' for k, v in values.items())
        return (f'{{"traceId":"{ids[i]}","spanId":"{ids[i][:15]}{j}","parentSpanId":"{ids[i][:15] + "0" if j else ""}",'
                f'"name":"step {j}","startTimeUnixNano":"{began + i * 10**6 + j}",'
                f'"endTimeUnixNano":"{began + i * 10**6 + 10**9}","attributes":[{attributes}]}}')

    for at in range(0, len(ids), BATCH // SPANS):
        spans = ",".join(span(i, j) for i in range(at, min(len(ids), at + BATCH // SPANS)) for j in range(SPANS))
        w.ask("/v1/traces", f'{{"resourceSpans":[{{"scopeSpans":[{{"spans":[{spans}]}}]}}]}}'.encode())
    return ids


def send_scores(w: World, traces: list[str], n: int) -> None:
    for at in range(0, n, BATCH):
        batch = ",".join(f'{{"id":"e{i}","type":"score-create","body":{{"id":"{w.rng.getrandbits(64):x}","name":"q{i % 3}",'
                         f'"traceId":"{traces[i % len(traces)]}","value":{w.rng.random():.3f}}}}}'
                         for i in range(at, min(n, at + BATCH)))
        if errors := json.loads(w.ask(f"{LANGFUSE}/ingestion", f'{{"batch":[{batch}]}}'.encode()))["errors"]:
            fail(f"scores were refused: {errors[0]}")


def fill_traces(w: World, n: int, more: str = "") -> None:
    w.start(more, **TEAM)
    traces = send_spans(w, n)
    send_scores(w, traces, n)
    w.names |= {"trace": traces[0], "session": f"s{traces[0]}", "user": f"u{traces[0]}"}
    # A query updates the metric.
    w.until("all traces are joined", lambda: w.admin("query?limit=1") and w.metrics()["records_pending_traces"] == "0")


def fill_archive(w: World, n: int) -> None:
    """The node loses its own records, so that it reads them all from ClickHouse."""
    w.servers.spawn("engine", w.chdb, "-B", os.path.join(ROOT, "tests/e2e/lib/clickhouse.py"), w.servers.folder, "bench", "bench")
    log = Path(w.servers.path("engine.log"))
    w.servers.until("ClickHouse listens", "engine", lambda: re.match(r"\d+\n", log.read_text()), 300)
    fill_traces(w, n, f"records: {{clickhouse: 'http://127.0.0.1:{log.read_text().split()[0]}', clickhouse_user: bench, "
                      f"clickhouse_password_file: {w.servers.write('password', 'bench')}}}")
    w.until("ClickHouse has its tables", lambda: w.metrics()["clickhouse_unfinished"] == "0")
    w.until("all is sent", lambda: int((m := w.metrics())["clickhouse_sent_total"]) >= int(m["records_kept_total"]))
    w.stop()
    shutil.rmtree(w.servers.path("n1-data", "records"))
    w.resume()
    w.until("ClickHouse has all traces", lambda: w.admin("query?from=traces&total=true&limit=1")["total"] >= n // SPANS)


READS = (
    page("one trace", "traces/{trace}", "q0"), page("one session", "sessions/{session}", "{trace}"),
    page("a page of records", "requests?limit=50", "trace"), page("a page of traces", "query?from=traces&limit=50", "step"),
    page("a user's traces", "query?from=traces&limit=50&filter=user={user}", "{user}"),
    page("Langfuse's trace", LANGFUSE + "/traces/{trace}", "q0"),
    page("Langfuse's traces", f"{LANGFUSE}/traces?limit=50", "step"),
    admin("totals by name", "query?from=records&group=name&measures=count,p95(latency)"),
    admin("a search without hits", "requests?text=nowhere1"))
MORE_READS = (
    page("a page of sessions", "query?from=sessions&limit=50", "traces"),
    page("a page of users", "query?from=users&limit=10", "traces"),
    page("a page of scores", "query?from=scores&limit=50&total=true", "q0"),
    page("the best scores", "query?from=scores&limit=50&sort=-value", "q0"),
    page("traces by a score", "query?from=traces&limit=50&filter=score.q0%3C0.5", "step"),
    admin("averages of scores", "query?from=scores&group=name&measures=avg(value)"),
    page("Langfuse's observations", f"{LANGFUSE}/v2/observations?limit=50", "traceId"),
    page("Langfuse's sessions", f"{LANGFUSE}/sessions?limit=50", "createdAt"),
    page("Langfuse's scores", f"{LANGFUSE}/v2/scores?limit=50", "q0"),
    page("Langfuse's scores of a user", LANGFUSE + "/v2/scores?limit=50&userId={user}", "q0"),
    *(page(f"Phoenix's {what}", f"/v1/projects/default/{what}?limit=50", "trace_id") for what in ("spans", "traces", "sessions")))


# --- datasets ---

def import_items(w: World, n: int, name: str) -> None:
    w.servers.write("items.csv", "question,answer\n" + "".join(f"{w.text(8)},{w.text(3)}\n" for _ in range(n)))
    w.fill([("dataset", name, {"team": "main", "title": name})])
    w.begin()
    w.ctl(f"dataset import {name} items.csv")


def fill_dataset(w: World, n: int) -> None:
    w.start(**TEAM)
    import_items(w, n, "d")
    w.names["dataset"] = json.loads(w.ask("/v1/datasets"))["data"][0]["id"]
    w.names["version"] = json.loads(w.ask("/v1/datasets/{dataset}/versions"))["data"][0]["version_id"]
    w.names["then"] = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 1))
    time.sleep(1)
    w.ask(f"{LANGFUSE}/dataset-items", {"datasetName": "d", "input": "One more"})


def all_pages(w: World, n: int) -> None:
    for number in range(1, n // 50 + 1):
        w.ask(f"{LANGFUSE}/dataset-items?datasetName=d&limit=50&page={number}")


def fill_experiments(w: World, n: int) -> None:
    fill_dataset(w, n)
    w.fill([("evaluator", "e", {"team": "main", "type": "json_schema", "schema": {}})])
    w.ctl("experiment run d --key main --model sim/echo,sim/lorem --evaluator e")
    w.names["ids"] = ",".join(item["id"] for item in w.admin("datasets/d/experiments")["items"])
    w.names["experiment"] = json.loads(w.ask("/v1/datasets/{dataset}/experiments"))["data"][0]["id"]


def fill_prompts(w: World, n: int) -> None:
    w.start()
    for i in range(2 * n):
        w.ask(f"{LANGFUSE}/v2/prompts", {"name": f"p{i % 2 * i}", "prompt": w.text(200), "labels": ["production"]})


SCENES = (
    Scene("traces", 10000, "spans and scores", fill_traces, (
        *READS, *MORE_READS, command("requests export", once=True), command("erase user {user}", "erase a user", once=True),
        Row("OTLP", send_spans, once=True, n=2000, unit="spans"),
        Row("writing scores", lambda w, n: send_scores(w, [w.names["trace"]], n), once=True, n=2000, unit="scores"))),
    Scene("ClickHouse", 5000, "spans and scores", fill_archive, READS, needs_chdb=True),
    Scene("dataset", 4000, "items", fill_dataset, (
        page("a page", "datasets/d/items?limit=50", "input"), page("Phoenix's datasets", "/v1/datasets", "example_count"),
        page("Langfuse's page", f"{LANGFUSE}/dataset-items?datasetName=d&limit=50", "input"),
        page("Langfuse's page of a version", LANGFUSE + "/dataset-items?datasetName=d&limit=50&version={then}", "input"),
        Row("all of Langfuse's pages", all_pages, once=True), command("dataset export d", "export", once=True),
        command("dataset show d", "show", once=True),
        Row("Phoenix's examples", lambda w, _: w.ask("/v1/datasets/{dataset}/examples"), once=True),
        Row("Phoenix's version", lambda w, _: w.ask("/v1/datasets/{dataset}/examples?version_id={version}"), once=True),
        Row("import", partial(import_items, name="again"), once=True))),
    Scene("experiments", 400, "items", fill_experiments, (
        admin("the list", "datasets/d/experiments"),
        page("a page of a comparison", "datasets/d/items?limit=50&experiments={ids}&summaries=false", "scores"),
        command("dataset show d {ids}", "a whole comparison", once=True),
        page("Langfuse's list", f"{LANGFUSE}/datasets/d/runs", "sim/echo"),
        page("Phoenix's list", "/v1/datasets/{dataset}/experiments", "sim/echo"),
        page("Phoenix's runs", "/v1/experiments/{experiment}/runs?limit=50", "output"),
        Row("Phoenix's export", lambda w, _: w.ask("/v1/experiments/{experiment}/json"), once=True),
        command("experiment run d --key main --model sim/echo", "run", once=True))),
    Scene("prompts", 30, "prompts and versions", fill_prompts, (
        page("Langfuse's prompt", f"{LANGFUSE}/v2/prompts/p0", "production"),
        page("Langfuse's list", f"{LANGFUSE}/v2/prompts?limit=10", "production"), command("get prompt"))),
)
