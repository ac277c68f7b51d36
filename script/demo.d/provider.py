"""A simulated provider with OpenAI's streaming API. It keeps its own bill, and knows nothing of Quorate or the budget."""
import contextlib
import json
import random
import threading
import time
from decimal import Decimal
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer

MAX_OUTPUT_TOKENS = 4096
TOKENS_PER_SECOND = 1250
TOKENS_PER_EVENT = 200


class Provider(ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 128

    def __init__(self, name: str, input_price: int, output_price: int) -> None:
        """The prices are in USD per million tokens."""
        super().__init__(("127.0.0.1", 0), Handler)
        self.name, self.input_price, self.output_price = name, input_price, output_price
        self.url = f"http://127.0.0.1:{self.server_address[1]}/v1"
        self.working = threading.Event()
        self.working.set()
        self.hung: list[dict] = []
        self.lock = threading.Lock()
        self.bill = Decimal(0)
        self.billed: list[dict] = []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def charge(self, request: dict, input_tokens: int, output_tokens: int) -> int:
        """Returns the request's number on the bill."""
        with self.lock:
            self.bill += Decimal(input_tokens * self.input_price + output_tokens * self.output_price) / 1_000_000
            self.billed.append(request)
            return len(self.billed)


class Handler(BaseHTTPRequestHandler):
    server: Provider

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):  # The caller may be killed.
            super().handle()

    def log_message(self, format: str, *args: object) -> None:
        """Keeps the access log out of the demo's output."""

    def do_POST(self) -> None:
        length = int(self.headers["Content-Length"] or 0)
        body = self.rfile.read(length)
        if len(body) < length:
            return
        request = json.loads(body)
        if not self.server.working.is_set():
            # It accepts the call and sends nothing. When it recovers, it drops the connection and bills nothing.
            self.server.hung.append(request)
            self.server.working.wait()
        elif self.path == "/v1/chat/completions" and request.get("stream"):
            self.complete(request)
        else:
            self.refuse(400, "This simulated provider only streams chat completions.")

    def begin(self, status: int, content_type: str) -> None:
        self.send_response(status)
        self.send_header("Content-Type", content_type)
        self.end_headers()

    def refuse(self, status: int, message: str) -> None:
        self.begin(status, "application/json")
        self.wfile.write(json.dumps({"error": {"message": message}}).encode())

    def complete(self, request: dict) -> None:
        input_tokens = len(json.dumps(request["messages"])) // 4
        limit = request.get("max_completion_tokens") or request.get("max_tokens") or MAX_OUTPUT_TOKENS
        output_tokens = min(random.randint(400, 1000), limit)
        # Like most vendors, it bills the whole response even if the caller disconnects.
        number = self.server.charge(request, input_tokens, output_tokens)
        common = {"id": f"chatcmpl-{number}", "object": "chat.completion.chunk", "model": request["model"]}

        def emit(**fields: object) -> None:
            self.wfile.write(f"data: {json.dumps(common | fields)}\n\n".encode())

        self.begin(200, "text/event-stream")
        for sent in range(0, output_tokens, TOKENS_PER_EVENT):
            tokens = min(TOKENS_PER_EVENT, output_tokens - sent)
            time.sleep(tokens / TOKENS_PER_SECOND)
            emit(choices=[{"index": 0, "delta": {"role": "assistant", "content": "bla " * tokens}}])
        emit(choices=[{"index": 0, "delta": {}, "finish_reason": "length" if output_tokens == limit else "stop"}])
        if request.get("stream_options", {}).get("include_usage"):
            total = input_tokens + output_tokens
            emit(choices=[], usage={"prompt_tokens": input_tokens, "completion_tokens": output_tokens, "total_tokens": total})
        self.wfile.write(b"data: [DONE]\n\n")
