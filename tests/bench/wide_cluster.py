"""Rows of script/bench wide for configuration, money and reports."""
import glob
import hashlib
import json
import os
import re
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from unittest.mock import patch

from servers import fail, free_ports
from world import Resource, Row, Scene, World, admin, budget, chat, command

DAY_S = 86400


def resources(n: int) -> Iterator[Resource]:
    teams = [f"t{i}" for i in range(max(1, n // 4))]
    yield from (("team", team, {}) for team in teams)
    yield from (("key", team, {"team": team}) for team in teams)
    yield from (budget(team, team) for team in teams)
    yield from (("limit", team, {"match": {"team": team}, "requests_per_minute": 60000}) for team in teams)


def restart(w: World, _: int, kill: bool = False) -> None:
    w.stop(kill)
    w.begin()
    w.resume()
    w.complete()


def until_counted(w: World, requests: int) -> None:
    w.until("the usage has every request",
            lambda: sum(row["requests"] for row in w.admin("usage?group_by=node&from=400d")["rows"]) >= requests)


# --- resources ---

def fill_resources(w: World, n: int) -> None:
    w.start()
    w.fill(resources(n))
    w.file(resources(n))


def use_keys(w: World, _: int) -> None:
    w.crowd(len(w.keys), lambda i: w.complete(key=w.keys[i]))


def change(w: World, _: int) -> None:
    w.admin("budgets/t0", budget("t0", "t0", limit=w.rng.randrange(100, 10**6))[2], "PUT")
    w.complete(key=w.keys[0])


def join(w: World, _: int) -> None:
    conf, ports = Path(w.servers.path("n1.yaml")).read_text(), free_ports(3)
    old = re.findall(r'"127.0.0.1:(\d+)"', conf)
    for was, new in zip(old, ports, strict=True):
        conf = conf.replace(f':{was}"', f':{new}"')
    w.servers.write("n2.yaml", conf.replace("n1", "n2").replace("{bootstrap: true}", f'{{join: ["127.0.0.1:{old[2]}"]}}'))
    w.spawn("n2", ports[0])


def routes(w: World, n: int) -> None:
    price = {"input_usd_per_mtok": 1, "output_usd_per_mtok": 1, "max_output_tokens": 64}
    w.fill(item for i in range(n) for item in (
        ("provider", f"p{i}", {"dialect": "sim"}), ("model", f"p{i}/lorem", price),
        ("route", f"r{i}", {"targets": [{"provider": f"p{i}", "model": "lorem"}]})))
    w.crowd(n, lambda i: w.complete(chat(f"r{i}")))


def apply(w: World, n: int) -> None:
    w.ctl(f"apply -f {w.file(resources(n))}")


def import_litellm(w: World, n: int) -> None:
    models = [{"model_name": f"m{i}", "litellm_params": {"model": f"openai/m{i}", "api_base": "http://127.0.0.1:9/v1",
               "api_key": "k", "input_cost_per_token": 1e-6, "output_cost_per_token": 1e-6}} for i in range(40)]
    w.servers.write("litellm.yaml", json.dumps({"model_list": models}))
    teams = "".join(f"team-{i}\t100\t1\n" for i in range(max(1, n // 5)))
    keys = "".join(f"{hashlib.sha256(bytes(i)).hexdigest()}\tkey-{i}\tteam-{i % max(1, n // 5)}\t10\t1\n" for i in range(n))
    w.servers.write("dump.sql", f'COPY public."LiteLLM_TeamTable" (team_id, max_budget, spend) FROM stdin;\n{teams}\\.\n\n'
                    f'COPY public."LiteLLM_VerificationToken" (token, key_alias, team_id, max_budget, spend) FROM stdin;\n'
                    f'{keys}\\.\n')
    w.ctl("import litellm litellm.yaml --db dump.sql --apply --allow-wider")


# --- guardrails ---

def fill_guardrails(w: World, n: int) -> None:
    """Half of the lists are Russian."""
    def checks(i: int) -> list[dict[str, object]]:
        return [{"type": "list", "words": [w.word("абвгдежзиклмнопрсту") if i % 2 else w.word() for _ in range(30)]},
                {"type": "regex", "deny": [rf"{w.word()}-\d{{4,8}}", rf"{w.word()}[a-z]+@{w.word()}"]}]

    w.start()
    items: list[Resource] = [("team", f"t{i}", {}) for i in range(n - 1)]
    items += [("guardrail", f"g{i}", {"match": {"team": f"t{i - 1}" if i else "main"}, "checks": checks(i)}) for i in range(n)]
    w.fill(items)
    w.complete()
    w.file(items)


# --- many users ---

def fill_users(w: World, n: int) -> None:
    w.start()
    w.fill([budget("users", "main", each="user"), ("team", "shop", {}),
            ("budget", "wallet", {"match": {"team": "shop"}, "each": "user", "prepaid": True})])
    w.crowd(n, lambda i: w.complete(x_quorate_user=f"u{i}"), 64)
    until_counted(w, n)
    w.servers.write("credit.csv", "type,budget,customer,amount,id\n" + "".join(f"top_up,wallet,c{i},20,p{i}\n" for i in range(n)))
    w.ctl("credit import credit.csv")


def top_up(w: World, n: int) -> None:
    w.servers.write("more.csv", "type,budget,customer,amount,id\n" + "".join(f"top_up,wallet,c{i},5,q{i}\n" for i in range(n)))
    w.ctl("credit import more.csv")


# --- a plan ---

def plan(limit: str) -> Iterator[Resource]:
    month = {"unit": "usd", "window": {"every": "month"}}
    yield "budget", "shared", {**month, "pool": True, "limit": 10**6}
    yield "budget", "teams", {**month, "each": "team", "limit": limit, "rollover": {"max": 100},
                              "borrow": {"from": "shared", "max": 100}}


def fill_plan(w: World, n: int) -> None:
    """The limit is so low that every team borrows."""
    w.start()
    w.fill(item for item in resources(4 * n) if item[0] in ("team", "key"))
    w.fill(plan("0.000001"))
    w.file(plan("50"))


def grants(w: World, n: int) -> None:
    for i in range(n):
        w.admin(f"budgets/teams%2Ft{i}/grant", {"amount": "+5", "reason": w.text(3)})


def transfers(w: World, n: int) -> None:
    for i in range(1, n):
        w.admin(f"budgets/teams%2Ft{i}/transfer", {"to": f"teams/t{i - 1}", "amount": "1", "reason": w.text(3)})


# --- a year ---

def fill_year(w: World, days: int) -> None:
    """Twenty teams work on every third day, by a clock that starts in the past. The node that is measured has the real one."""
    def move(day: int) -> None:
        os.replace(w.servers.write("next", f"{(day - days) * DAY_S:+}\n"), w.servers.path("clock"))

    library = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1") or fail("libfaketime is missing: run script/setup test")
    move(0)
    with patch.dict(os.environ, LD_PRELOAD=library[0], FAKETIME_TIMESTAMP_FILE=w.servers.path("clock"), FAKETIME_NO_CACHE="1",
                    FAKETIME_DONT_FAKE_MONOTONIC="1", NO_FAKE_STAT="1"):
        w.start("records: {keep: 400d}")
    w.fill(resources(80))
    for n, day in enumerate(range(0, days, 3), 1):
        move(day)
        w.admin("cluster/set-time", {})
        w.crowd(200, lambda i: w.complete(key=w.keys[i % 20], x_quorate_user=f"u{i // 20}"))
        until_counted(w, 200 * n)
    w.stop()
    w.resume()
    if len(w.admin("usage?group_by=day&from=400d")["rows"]) < days // 3:
        fail("the usage lacks days")
    w.names["month"] = time.strftime("%Y-%m", time.gmtime(time.time() - 4 * DAY_S))


SCENES = (
    Scene("empty", 1600, "resources", lambda w, _: w.start(), (
        Row("apply", apply, once=True),
        Row("key create", lambda w, n: [w.admin("keys", {"team": "main"}) for _ in range(n)], once=True, n=100, unit="keys"),
        Row("providers and routes", routes, once=True, n=50, unit="of each"))),
    Scene("import", 500, "keys", lambda w, _: w.start(), (
        Row("import litellm", import_litellm, once=True), Row("import litellm again", import_litellm, once=True))),
    Scene("resources", 1600, "resources", fill_resources, (
        Row("first use of keys", use_keys, once=True),
        Row("one change", change, flat=True), command("describe budget t0", flat=True), command("audit"),
        *map(command, ("get budget", "export", "budget status", "limit status", "key list", "coverage", "doctor", "forecast",
                       "usage --by day,team", "statement")),
        command("diff -f cluster.yaml", "diff", once=True), command("snapshot save saved", "snapshot save", once=True),
        Row("metrics", lambda w, _: w.metrics()), Row("restart", restart, once=True), Row("join", join, once=True))),
    Scene("guardrails", 20, "guardrails", fill_guardrails, (
        command("diff -f cluster.yaml", "unchanged diff"), Row("restart", restart, once=True))),
    Scene("users", 2000, "users", fill_users, (
        command("usage --by team,user -o csv"), command("statement --team main --by user -o csv"),
        admin("a page of accounts", "budgets/users/values?limit=50"), command("budget status"),
        Row("credit import", top_up, once=True), command("credit list wallet"), command("credit status", flat=True),
        command("statement --budget wallet -o csv"), Row("start after a kill", partial(restart, kill=True), once=True))),
    Scene("plan", 100, "teams", fill_plan, (
        Row("borrowing", use_keys, once=True), Row("grants", grants, once=True), Row("transfers", transfers, once=True),
        command("budget status"), admin("the pool's status", "budgets/shared/status"),
        admin("a team's history", "budgets/teams%2Ft0/history", flat=True), command("diff -f cluster.yaml", "diff"),
        command("apply -f cluster.yaml", "a new limit for all", once=True),
        Row("a new team", lambda w, _: w.fill([("team", w.word(), {})]), flat=True))),
    Scene("year", 36, "days", fill_year, (
        command("usage --by month,team --since 400d"), command("usage --by day,team,user --since 400d -o csv"),
        command("usage --since 7d", flat=True), command("statement --month {month}", "statement"), command("month list"),
        command("forecast"), admin("a budget's history", "budgets/t0/history"),
        command("query requests --since 400d --by day --measure count,sum(cost)", "query by day"),
        Row("restart", restart, once=True))),
)
