"""A noisy neighbor for latency benchmarks: it sends 2 MB turns that use all features.

It is a process, because a thread would hold Python's interpreter lock for milliseconds and delay the measuring client.
"""
import contextlib
import http.client
import multiprocessing
import socket
from collections.abc import Callable, Iterator

from servers import fail
from turns import Turn

TURN_BYTES = 2_000_000
PAUSE_SECONDS = 0.1
TURNS_MAX = 3000


@contextlib.contextmanager
def large_turns(connect: Callable[[], socket.socket], key: str) -> Iterator[None]:
    """The first turn has been answered when the block starts."""
    turn = Turn(TURN_BYTES, "en", "anthropic", "cached-other")
    headers = {"x-api-key": key, "anthropic-version": "2023-06-01", "content-type": "application/json"}
    forking = multiprocessing.get_context("fork")
    stop = forking.Event()
    connection = http.client.HTTPConnection("127.0.0.1")
    connection.sock = connect()

    def send() -> None:
        connection.request("POST", "/v1/messages", turn.next(), headers)
        response = connection.getresponse()
        text = response.read()
        if response.status != 200:
            fail(f"a large turn got status {response.status}: {text[:1000]!r}")

    def keep_sending() -> None:
        for _ in range(TURNS_MAX):
            if stop.wait(PAUSE_SECONDS):
                return
            send()

    send()
    process = forking.Process(target=keep_sending)
    process.start()
    try:
        yield
    finally:
        stop.set()
        process.join()
        connection.close()
    if process.exitcode != 0:
        fail("the sender of large turns failed")
