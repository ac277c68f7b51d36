"""Parallel clients that send requests until they are stopped, and record how each one ended."""
import http.client
import json
import threading
import time
from dataclasses import dataclass

from cluster import Node

USERS = ("ada", "bo", "cleo", "dev", "eli", "fay", "gus", "hana", "ivo", "jun", "kai", "lea")
MESSAGES = [{"role": "user", "content": "Summarize this report. " * 40}]
REQUEST = json.dumps({"model": "chat", "stream": True, "max_tokens": 1000, "messages": MESSAGES}).encode()
SERVED, BROKEN, REFUSED = "served", "broken", "429 budget_exceeded"


@dataclass(frozen=True)
class Result:
    node: Node
    outcome: str  # SERVED, BROKEN, or the status and code of an error.
    model: str = ""
    seconds: float = 0


class Clients:
    def __init__(self, nodes: list[Node], key: str) -> None:
        self.nodes, self.key = nodes, key
        self.results: list[Result] = []
        self.streaming: dict[str, Node | None] = dict.fromkeys(USERS)
        self.stopping = threading.Event()
        self.threads: list[threading.Thread] = []

    def start(self) -> None:
        self.stopping.clear()
        for i, user in enumerate(USERS):
            home = i % len(self.nodes)
            nearest_first = self.nodes[home:] + self.nodes[:home]
            self.threads.append(threading.Thread(target=self.work, args=(user, nearest_first), daemon=True))
            self.threads[-1].start()

    def work(self, user: str, nodes: list[Node]) -> None:
        while not self.stopping.is_set():
            # As a load balancer would, a client uses the next region while its own is not ready.
            node = next(filter(is_ready, nodes), nodes[0])
            result = self.send(user, node)
            self.results.append(result)
            if result.outcome != SERVED:
                self.stopping.wait(1)

    def send(self, user: str, node: Node) -> Result:
        headers = {"Authorization": f"Bearer {self.key}", "Content-Type": "application/json", "x-quorate-user": user}
        began = time.monotonic()
        try:
            with node.connect() as connection:
                connection.request("POST", "/v1/chat/completions", REQUEST, headers)
                response = connection.getresponse()
                if response.status != 200:
                    return Result(node, f"{response.status} {json.load(response)['error'].get('code') or 'error'}")
                self.streaming[user] = node
                events = response.read()
        except (OSError, http.client.HTTPException):
            return Result(node, BROKEN)
        finally:
            self.streaming[user] = None
        if b'"error"' in events or b"data: [DONE]" not in events:
            return Result(node, BROKEN)
        # A stream that has waited gets its headers before the provider is known, so only its events say who served it.
        first = next(line for line in events.splitlines() if line.startswith(b"data: "))
        return Result(node, SERVED, json.loads(first.removeprefix(b"data: "))["model"], time.monotonic() - began)


def is_ready(node: Node) -> bool:
    try:
        with node.connect() as connection:
            connection.request("GET", "/readyz")
            return connection.getresponse().status == 200
    except (OSError, http.client.HTTPException):
        return False
