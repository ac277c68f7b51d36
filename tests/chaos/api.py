"""One client's connections to the nodes: kept alive, one request at a time on each."""
import http.client
import json
import socket
import ssl

CONNECT_SECONDS = 1.0


class Unsent(Exception):
    """The request has surely had no effect."""


class NoAnswer(Exception):
    """The request was sent and no answer came: it may or may not have had an effect."""


class Client:
    """Not for two threads at once."""

    def __init__(self, world):
        self.world = world
        self.tls = ssl.create_default_context(cafile=world.ca_file)
        self.tls.check_hostname = False
        self.connections = {}

    def close(self):
        for c in self.connections.values():
            c.close()
        self.connections.clear()

    def _connect(self, address):
        c = self.connections.get(address)
        if c is not None and c.sock is not None and not _is_dead(c.sock):
            return c
        c = http.client.HTTPSConnection(*address, timeout=CONNECT_SECONDS, context=self.tls)
        try:
            c.connect()
        except OSError as e:
            c.close()
            raise Unsent(str(e)) from e
        c.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.connections[address] = c
        return c

    def open(self, address, method, path, body, headers, seconds):
        """The answer, its body not yet read."""
        c = self._connect(address)
        try:
            c.sock.settimeout(seconds)
            c.request(method, path, body=body, headers=headers)
            return c.getresponse()
        except (OSError, http.client.HTTPException) as e:
            self.drop(address)
            raise NoAnswer(f"{type(e).__name__} {e}") from e

    def read(self, address, answer):
        try:
            return answer.read()
        except (OSError, http.client.HTTPException) as e:
            self.drop(address)
            raise NoAnswer(f"{type(e).__name__} {e}") from e

    def drop(self, address):
        c = self.connections.pop(address, None)
        if c is not None:
            c.close()

    def admin(self, node, method, path, body=None, if_match=None, seconds=2.5):
        """(status, JSON) of an admin call to @node."""
        headers = {"authorization": f"Bearer {self.world.token}"}
        if if_match is not None:
            headers["if-match"] = f'"{if_match}"'
        text = None if body is None else json.dumps(body)
        answer = self.open(node.admin, method, f"/admin/v1/{path}", text, headers, seconds)
        data = self.read(node.admin, answer)
        try:
            return answer.status, json.loads(data)
        except ValueError as e:
            raise NoAnswer(f"{answer.status} is not JSON: {data[:200]!r}") from e

    def api(self, node, method, path, key, body=None, seconds=2.5):
        """(status, JSON) of a call to @node's gateway port."""
        headers = {"authorization": f"Bearer {key}", "content-type": "application/json"}
        answer = self.open(node.gateway, method, path, None if body is None else json.dumps(body), headers, seconds)
        return answer.status, json.loads(self.read(node.gateway, answer) or "{}")

    def must(self, node, method, path, body=None, seconds=10):
        status, value = self.admin(node, method, path, body, seconds=seconds)
        if status not in (200, 201):
            raise RuntimeError(f"{method} {path} on {node.name}: {status} {value}")
        return value


def _is_dead(sock):
    """The other side has closed it while nobody looked: better known before a request is sent."""
    sock.settimeout(0)
    try:
        return sock.recv(1) == b""
    except ssl.SSLWantReadError:
        return False
    except OSError:
        return True
