"""Serves chdb, the embedded ClickHouse engine, through a subset of its HTTP interface. Prints its port.

  usage: clickhouse.py FOLDER USER PASSWORD
"""
import http.server
import os
import re
import sys
import urllib.parse

from chdb import session

FOLDER, USER, PASSWORD = sys.argv[1:]
ENGINE = session.Session(os.path.join(FOLDER, "engine"))


def run(body: bytes) -> bytes:
    statement, _, data = body.partition(b"\n")
    sql = statement.decode()
    if data:  # chdb does not accept binary data inside a statement.
        file = os.path.join(FOLDER, "insert.bin")
        with open(file, "wb") as f:
            f.write(data)
        sql = sql.replace(")", f") FROM INFILE '{file}'", 1)
    return bytes(ENGINE.query(sql, "RowBinary" if sql.endswith("RowBinary") else "TabSeparated").bytes())


class Handler(http.server.BaseHTTPRequestHandler):
    n_bytes = 0

    def do_GET(self) -> None:
        """Responds with the bytes of all responses so far."""
        self.send_response(200)
        self.end_headers()
        self.wfile.write(str(Handler.n_bytes).encode())

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"]))
        try:
            if (self.headers["x-clickhouse-user"], self.headers["x-clickhouse-key"]) != (USER, PASSWORD):
                raise RuntimeError("Code: 516. Authentication failed")
            ENGINE.query(f"USE {self.headers.get('x-clickhouse-database', 'default')}")
            settings = {"max_execution_time": "0", **dict(urllib.parse.parse_qsl(self.path.partition("?")[2]))}
            settings.pop("wait_end_of_query", None)  # An HTTP-only setting; responses here are always buffered.
            ENGINE.query("SET " + ", ".join(f"{name} = {int(value)}" for name, value in settings.items()))
            answer = run(body)
            self.send_response(200)
        except RuntimeError as e:
            answer = str(e).encode()
            print(str(e)[:500], file=sys.stderr)
            self.send_response(500)
            self.send_header("x-clickhouse-exception-code", "".join(re.findall(r"^Code: (\d+)", str(e))))
        self.send_header("content-length", str(len(answer)))
        self.end_headers()
        Handler.n_bytes += len(answer)
        self.wfile.write(answer)

    def log_message(self, format: str, *args: object) -> None:
        pass


http.server.HTTPServer.request_queue_size = 128
server = http.server.HTTPServer(("127.0.0.1", 0), Handler)
print(server.server_address[1], flush=True)
server.serve_forever()
