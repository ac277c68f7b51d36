"""The gateways that script/bench peers compares: how each is installed, started and addressed."""
import glob
import importlib.metadata
import os
import re
import subprocess
import sys
import time
from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from servers import ROOT, Servers, call, cpu_ns, fail, free_ports, listens, tree

FOLDER = os.path.join(ROOT, "build", "peers")
CHAT, MESSAGES = "/v1/chat/completions", "/v1/messages"
DIALECTS = {CHAT: "openai", MESSAGES: "anthropic"}
# The upstream sends a whole response, all events at once or a slow stream, depending on this first part of the path.
KINDS = ("whole", "burst", "stream")
IDLE_NS_PER_SECOND = 50_000_000
VERSIONS = {"litellm": "1.114.3", "portkey": "1.15.2", "tensorzero": "2026.6.0"}
PACKAGES = {name: name for name in VERSIONS} | {"litellm-rust": "litellm"}


class Target(NamedTuple):
    """How to reach one kind of upstream through a gateway."""

    port: int
    path: str
    model: str
    headers: dict[str, str]
    proof: tuple[str, str] | None = None  # A response header that shows that the intended server has responded.

    @property
    def api(self) -> str:
        return MESSAGES if self.path.endswith(MESSAGES) else CHAT


class Gateway(NamedTuple):
    process: subprocess.Popen[bytes]
    targets: dict[str, Target]
    front: int = 0  # The process that must serve the requests itself, if it could pass them to a slower one.


def home(name: str, *path: str) -> str:
    return os.path.join(FOLDER, f"{name}-{VERSIONS[name]}", *path)


def run(*command: str) -> None:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        fail(f"{' '.join(command)} failed:\n{done.stderr[-2000:]}")


def litellm_requirements() -> list[str]:
    """Those of litellm[proxy], without the optional enterprise package, which is not open source."""
    installed, = importlib.metadata.distributions(name="litellm", path=glob.glob(home("litellm", "lib", "*", "site-packages")))
    return [re.sub(r"(;| and) extra == 'proxy'", "", line) for line in installed.requires or []
            if not line.startswith("litellm-enterprise")]


def install(name: str) -> None:
    """Downloads the gateway from its registry, unless that has been done."""
    if os.path.exists(home(name, "installed")):
        return
    print(f"installing {name} {VERSIONS[name]} into {home(name)}", flush=True)
    if name == "portkey":
        # With a current @hono/node-server every stream fails: https://github.com/Portkey-AI/gateway/issues/1389
        run("npm", "install", "--prefix", home(name), "--ignore-scripts", "--no-audit", "--no-fund",
            f"@portkey-ai/gateway@{VERSIONS[name]}", "@hono/node-server@1.13.8")
    else:
        run(sys.executable, "-m", "venv", home(name))
        pip = partial(run, home(name, "bin", "pip"), "install", "--no-compile")
        pip(f"{name}=={VERSIONS[name]}")
        if name == "litellm":
            pip(*litellm_requirements())
    with open(home(name, "installed"), "w", encoding="utf-8"):
        pass


def environment(s: Servers, **more: str) -> dict[str, str]:
    """Other people's programs see none of the caller's settings or credentials."""
    return {"PATH": os.environ["PATH"], "HOME": s.folder, "LANG": "C.UTF-8", "DO_NOT_TRACK": "1", **more}


def base_url(upstream: int, kind: str) -> str:
    return f"http://127.0.0.1:{upstream}/{kind}/v1"


def nginx(s: Servers, upstream: int, workers: int, api: str = CHAT) -> Gateway:
    """Without TLS, nginx needs a second port for HTTP/2, which the slow streams use."""
    h1, h2 = free_ports(2)
    listen = f"listen 127.0.0.1:{h1} backlog=4096 reuseport; listen 127.0.0.1:{h2} http2 backlog=4096 reuseport;"
    return Gateway(s.nginx(workers, h1, listen, {"/": upstream}),
                   {kind: Target(h2 if kind == "stream" else h1, f"/{kind}{api}", "m", {}) for kind in KINDS})


def quorate(s: Servers, upstream: int, workers: int, api: str = CHAT) -> Gateway:
    s.certify("n1")
    node = s.quorate([os.environ["QUORATED"]], workers=workers)[0]
    match = {"team": "bench"}
    resources = [
        {"kind": "team", "name": "bench", "spec": {}},
        {"kind": "budget", "name": "bench",
         "spec": {"match": match, "unit": "usd", "limit": 10**6, "window": {"every": "once"}, "mode": "hard"}},
        {"kind": "limit", "name": "bench", "spec": {"match": match, "requests_per_minute": 10**9, "tokens_per_minute": 10**11}}]
    for kind in KINDS:
        resources += [{"kind": "provider", "name": kind,
                       "spec": {"dialect": DIALECTS[api], "base_url": base_url(upstream, kind), "reasoning_bounded": True}},
                      {"kind": "model", "name": f"{kind}/m",
                       "spec": {"input_usd_per_mtok": 1, "output_usd_per_mtok": 1, "max_output_tokens": 64}}]
    node.apply(resources)
    key = node.key("bench")
    quota = f"http://127.0.0.1:{node.gateway}/v1/quorate/quota"
    s.until("the gateway knows the key", "n1", partial(call, "GET", quota, token=key))
    return Gateway(node.process,
                   {kind: Target(node.gateway, api, f"{kind}/m", {"authorization": f"Bearer {key}"}) for kind in KINDS})


def start_litellm(s: Servers, settings: str, workers: int, **more: str) -> tuple[subprocess.Popen[bytes], int, str]:
    """Returns its process, port and master key. `more` are environment variables."""
    port, key = free_ports(1)[0], "sk-" + os.urandom(24).hex()
    config = s.write("litellm.yaml", f"general_settings: {{master_key: {key}}}\n{settings}")
    bundled = {f"LITELLM_LOCAL_{name}": "True" for name in (
        "MODEL_COST_MAP", "ANTHROPIC_BETA_HEADERS", "POLICY_TEMPLATES", "BLOG_POSTS", "AUTOROUTER_PRESETS")}
    env = environment(s, LITELLM_MODE="PRODUCTION", LITELLM_LOG="ERROR", LITELLM_TELEMETRY_DISABLED="true", HF_HUB_OFFLINE="1",
                      **bundled, **more)
    process = s.spawn("litellm", home("litellm", "bin", "litellm"), "--config", config, "--host", "127.0.0.1", "--port",
                      str(port), "--num_workers", str(workers), "--telemetry", "False", env=env)

    def all_workers_are_ready() -> bool:
        """One worker responds while others are still importing, so this also waits until they are idle."""
        call("GET", f"http://127.0.0.1:{port}/health/liveliness")
        before = sum(map(cpu_ns, tree(process.pid)))
        time.sleep(1)
        return sum(map(cpu_ns, tree(process.pid))) - before < IDLE_NS_PER_SECOND

    s.until("LiteLLM is ready", "litellm", all_workers_are_ready, seconds=300)
    return process, port, key


def litellm(s: Servers, upstream: int, workers: int, model: str = "openai/m", base: str = "/v1", **more: str) -> Gateway:
    process, port, key = start_litellm(s, "model_list:\n" + "".join(f"""
  - model_name: {kind}
    litellm_params: {{model: {model}, api_base: "http://127.0.0.1:{upstream}/{kind}{base}", api_key: none}}
""" for kind in KINDS), workers, **more)
    return Gateway(process, {kind: Target(port, CHAT, kind, {"authorization": f"Bearer {key}"}) for kind in KINDS})


def litellm_rust(s: Servers, upstream: int, workers: int) -> Gateway:
    """It serves only the Messages API, and silently passes whatever it cannot serve to a Python server behind it."""
    gateway = litellm(s, upstream, 1, "anthropic/claude-sonnet-4-5", "",
                      LITELLM_RUST_FIRST="1", TOKIO_WORKER_THREADS=str(workers))
    python = home("litellm", "bin", "python")
    native = [pid for pid in tree(gateway.process.pid) if not os.path.samefile(f"/proc/{pid}/exe", python)]
    if len(native) != 1:
        fail(f"LiteLLM has started {len(native)} programs besides Python, but should have started only its Rust gateway")
    return Gateway(gateway.process, {kind: target._replace(path=MESSAGES, proof=("x-litellm-gateway", "rust"))
                                     for kind, target in gateway.targets.items()}, native[0])


def portkey(s: Servers, upstream: int, _workers: int) -> Gateway:
    port = free_ports(1)[0]
    script = home("portkey", "node_modules", "@portkey-ai", "gateway", "build", "start-server.js")
    process = s.spawn("portkey", "node", script, "--headless", f"--port={port}", env=environment(s, NODE_ENV="production"))
    s.until("Portkey listens", "portkey", partial(listens, port))
    return Gateway(process, {kind: Target(port, CHAT, "m", {"authorization": "Bearer none", "x-portkey-provider": "openai",
                                                            "x-portkey-custom-host": base_url(upstream, kind)})
                             for kind in KINDS})


def start_tensorzero(s: Servers, settings: str, workers: int, **more: str) -> tuple[subprocess.Popen[bytes], int]:
    """Returns its process and port. PyPI has no standalone gateway, but the Python package contains the same Rust server."""
    config = s.write("tensorzero.toml", "[gateway]\ndisable_pseudonymous_usage_analytics = true\n"
                     f"observability.enabled = false\n{settings}")
    script = s.write("serve.py", f"""import signal
from tensorzero import _start_http_gateway
gateway = _start_http_gateway(config_file={config!r}, clickhouse_url=None, postgres_url=None, valkey_url=None, async_setup=False)
print("serving", gateway.base_url, flush=True)
signal.pause()
""")
    process = s.spawn("tensorzero", home("tensorzero", "bin", "python"), script,
                      env=environment(s, TOKIO_WORKER_THREADS=str(workers), **more))

    def port() -> int:
        with open(s.path("tensorzero.log"), encoding="utf-8", errors="replace") as f:
            found = re.search(r"^serving \S+:(\d+)\S*\n", f.read(), re.MULTILINE)
        return int(found[1]) if found else 0

    s.until("TensorZero listens", "tensorzero", port)
    return process, port()


def tensorzero(s: Servers, upstream: int, workers: int) -> Gateway:
    process, port = start_tensorzero(s, "".join(f"""
[models.{kind}]
routing = ["upstream"]
[models.{kind}.providers.upstream]
type = "openai"
model_name = "m"
api_base = "{base_url(upstream, kind)}/"
api_key_location = "none"
""" for kind in KINDS), workers)
    return Gateway(process, {kind: Target(port, "/openai" + CHAT, f"tensorzero::model_name::{kind}", {}) for kind in KINDS})


STARTERS: dict[str, dict[str, Callable[[Servers, int, int], Gateway]]] = {
    MESSAGES: {"nginx": partial(nginx, api=MESSAGES), "quorate": partial(quorate, api=MESSAGES), "litellm-rust": litellm_rust},
    CHAT: {"nginx": nginx, "quorate": quorate, "tensorzero": tensorzero, "portkey": portkey, "litellm": litellm}}
NAMES = list(STARTERS[CHAT] | STARTERS[MESSAGES])
SINGLE_THREADED = ("portkey",)
