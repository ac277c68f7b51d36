"""Tests the files of a release as a user gets them. tests/suites/release.sh prepares what this needs.

It runs as root, in a network that has only loopback. RELEASE names the folder with the files.
"""

import contextlib
import hashlib
import http.server
import json
import os
import re
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import urllib.error
import urllib.request
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
DIST = Path(os.environ.get("RELEASE", ROOT / "build/dist"))
TOOLS, DEBIAN_11 = ROOT / "build/python-release/bin", ROOT / "build/debian-11"
SIGNERS = ROOT / "build/release-key/allowed_signers"
NOBODY = 54321  # No password file has this user.
CHROOT = shutil.which("chroot", path="/usr/sbin:/usr/bin") or "chroot"
CHAT = {"model": "sim/echo", "messages": [{"role": "user", "content": "Hello"}]}


def only(pattern: str) -> Path:
    (file,) = DIST.glob(pattern)
    return file


def run(*command: str | Path, **options) -> str:
    options |= {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True, "timeout": 300}
    done = subprocess.run(command, check=False, **options)
    assert done.returncode == 0, f"{command}: exit code {done.returncode}\n{done.stdout}"
    return done.stdout


class Node:
    """`quorated --dev` as an unprivileged user with an empty environment, in the root directory @root."""

    def __init__(self, root: Path, bin_dir: str, state: str = "/state", emulator: tuple[str, ...] = (), **env: str) -> None:
        self.root, self.bin, self.state, self.env = root, bin_dir, state, env
        self.enter = [CHROOT, f"--userspec={NOBODY}:{NOBODY}", str(root), *emulator]

    def __enter__(self) -> Node:
        state = self.root / self.state[1:]
        state.mkdir(exist_ok=True)
        os.chown(state, NOBODY, NOBODY)
        command = [*self.enter, f"{self.bin}/quorated", "--dev", "--dir", self.state]
        self.process = subprocess.Popen(command, env=self.env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.output = ""
        while "Ctrl-C" not in self.output:
            line = self.process.stdout.readline()
            assert line, f"quorated has exited:\n{self.output}"
            self.output += line
        self.rest = threading.Thread(target=self.process.stdout.read)
        self.rest.start()
        self.key = re.search(r"qk-[\w-]+", self.output)[0]
        return self

    def __exit__(self, *error: object) -> None:
        self.process.send_signal(2)
        code = self.process.wait(120)
        self.rest.join()
        self.process.stdout.close()
        assert code == 0, f"quorated has exited with {code}"

    def ctl(self, *arguments: str, **options) -> str:
        env = self.env | {"QUORATE_ENDPOINT": "http://localhost:8081", "QUORATE_TOKEN_FILE": f"{self.state}/admin.token"}
        return run(*self.enter, f"{self.bin}/quoratectl", *arguments, env=env, **options)

    def apply(self, kind: str, name: str, **spec: object) -> None:
        self.ctl("apply", "-f", "-", input=json.dumps({"kind": kind, "name": name, "spec": spec}))

    def chat(self, key: str, model: str = "sim/echo") -> tuple[int, str]:
        body = json.dumps(CHAT | {"model": model}).encode()
        request = urllib.request.Request("http://127.0.0.1:8080/v1/chat/completions", body, {"Authorization": f"Bearer {key}"})
        try:
            with urllib.request.urlopen(request, timeout=60) as response:
                return response.status, response.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()


class Upstream(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        choice = {"index": 0, "finish_reason": "stop", "message": {"role": "assistant", "content": "over TLS"}}
        body = json.dumps({"choices": [choice], "usage": {"prompt_tokens": 1, "completion_tokens": 1}, "items": []}).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST

    def log_message(self, *arguments: object) -> None:
        pass


@contextlib.contextmanager
def https_upstream(folder: Path, authority: str) -> Iterator[int]:
    """Serves with a certificate from a new authority, folder/ca.pem, which has the subject @authority."""
    key = ["-newkey", "rsa:2048", "-nodes"]
    run("openssl", "req", "-x509", *key, "-subj", authority, "-keyout", "ca.key", "-out", "ca.pem", cwd=folder)
    run("openssl", "req", *key, "-subj", "/CN=localhost", "-keyout", "tls.key", "-out", "tls.csr", cwd=folder)
    (folder / "tls.ext").write_text("subjectAltName=DNS:localhost,DNS:localhost.localdomain\nauthorityKeyIdentifier=none\n")
    signing = ["-CA", "ca.pem", "-CAkey", "ca.key", "-extfile", "tls.ext"]
    run("openssl", "x509", "-req", "-in", "tls.csr", *signing, "-out", "tls.pem", cwd=folder)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "tls.pem", folder / "tls.key")
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Upstream) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()


@contextlib.contextmanager
def name_server() -> Iterator[None]:
    """Answers that every name is 127.0.0.1."""

    def serve() -> None:
        while (received := server.recvfrom(512))[0]:
            query, sender = received
            question = query[12 : query.index(0, 12) + 5]
            answer = bytes.fromhex("c00c 0001 0001 0000003c 0004 7f000001") if question[-3] == 1 else b""
            server.sendto(query[:2] + bytes([0x81, 0x80, 0, 1, 0, bool(answer), 0, 0, 0, 0]) + question + answer, sender)

    with socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind(("127.0.0.1", 53))
        thread = threading.Thread(target=serve)
        thread.start()
        try:
            yield
        finally:
            server.sendto(b"", server.getsockname())
            thread.join()


class Release(unittest.TestCase):
    def setUp(self) -> None:
        self.assertEqual([name for _, name in socket.if_nameindex()], ["lo"], "this needs a network of its own")
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.dir.chmod(0o755)
        self.root = self.dir / "root"
        self.root.mkdir()

    def unpack(self, arch: str = "amd64") -> str:
        archive = only(f"*-linux-{arch}.tar.gz")
        run("tar", "-xzf", archive, "-C", self.root)
        return f"/{archive.name.partition('-linux-')[0]}/bin"

    def write(self, path: str, text: str) -> Path:
        file = self.root / path[1:]
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        return file

    def assert_budget_holds(self, node: Node) -> None:
        with node:
            node.ctl("team", "create", "trial")
            window = {"every": "month", "tz": "Asia/Kathmandu"}
            node.apply("budget", "trial", match={"team": "trial"}, unit="requests", limit=3, window=window, mode="hard")
            key = re.search(r"qk-[\w-]+", node.ctl("key", "create", "--team", "trial", "-o", "json"))[0]
            responses = [node.chat(key) for _ in range(4)]
            self.assertEqual([status for status, _ in responses], [200, 200, 200, 429], responses)
            self.assertIn("budget_exceeded", responses[3][1])
            with urllib.request.urlopen("http://127.0.0.1:8081/ui/", timeout=60) as page:
                self.assertEqual(page.headers.get_content_type(), "text/html")

    def test_archive_in_an_empty_root(self) -> None:
        self.assert_budget_holds(Node(self.root, self.unpack()))

    def test_archive_in_debian_11(self) -> None:
        run("cp", "-a", f"{DEBIAN_11}/.", self.root)
        self.assertTrue((self.root / "etc/debian_version").read_text().startswith("11."))
        self.assert_budget_holds(Node(self.root, self.unpack()))

    def test_arm64_archive_under_emulation(self) -> None:
        bin_dir = f"{self.root}{self.unpack('arm64')}"
        self.assert_budget_holds(Node(Path("/"), bin_dir, f"{self.dir}/state", (shutil.which("qemu-aarch64"),)))

    def test_size_and_time_to_the_first_response(self) -> None:
        for archive in DIST.glob("*-linux-*.tar.gz"):
            self.assertLessEqual(archive.stat().st_size, 40_000_000)
        began = time.monotonic()
        with Node(self.root, self.unpack()) as node:
            response = run("sh", "-c", re.search(r"^curl (.*\\\n)*.*", node.output, re.MULTILINE)[0])
            seconds = time.monotonic() - began
        print(f"{seconds:.1f} s from the file to the first response", file=sys.stderr)
        self.assertIn("chat.completion", response)
        self.assertLess(seconds, 10)

    def test_wheel_with_pip(self) -> None:
        run("/usr/bin/python3", "-m", "venv", "--without-pip", self.dir / "venv")
        run(TOOLS / "pip", "--python", self.dir / "venv/bin/python", "install", "--no-index", only("*_x86_64.whl"))
        self.assert_budget_holds(Node(Path("/"), f"{self.dir}/venv/bin", f"{self.dir}/state"))

    def test_wheel_with_uv(self) -> None:
        uv = [TOOLS / "uv", "--offline", "--no-cache"]
        run(*uv, "venv", "--python", "/usr/bin/python3", self.dir / "venv")
        run(*uv, "pip", "install", "--python", self.dir / "venv/bin/python", only("*_x86_64.whl"))
        self.assert_budget_holds(Node(Path("/"), f"{self.dir}/venv/bin", f"{self.dir}/state"))

    def test_installers_choose_the_wheel_for_glibc_and_musl(self) -> None:
        for wheel in DIST.glob("*.whl"):
            machine = re.search("x86_64|aarch64", wheel.name)[0]
            run(TOOLS / "twine", "check", "--strict", wheel)
            run(TOOLS / "wheel", "unpack", "-d", self.dir / machine, wheel)  # It verifies RECORD.
            for libc, tag in (("gnu", "manylinux2014"), ("musl", "musllinux_1_1")):
                to = self.dir / f"{machine}-{libc}"
                wanted = ["--no-index", "--find-links", DIST, "--only-binary", ":all:", "--pre", "quorate"]
                run(TOOLS / "pip", "install", "--platform", f"{tag}_{machine}", "--target", to / "pip", *wanted)
                target = ["--python-platform", f"{machine}-unknown-linux-{libc}", "--target", to / "uv"]
                run(TOOLS / "uv", "--offline", "--no-cache", "pip", "install", *target, *wanted)
                for installer in ("pip", "uv"):
                    self.assertIn(machine.replace("_", "-"), run("readelf", "-h", to / installer / "bin/quorated").lower())
                shutil.rmtree(to)

    def test_debian_package_and_image(self) -> None:
        version = run("dpkg-deb", "-f", only("*_amd64.deb"), "Version").strip()
        run("dpkg", "--compare-versions", version, "gt", f"{version.partition('+')[0]}+deb13")
        run("dpkg-deb", "-x", only("*_amd64.deb"), self.root)
        self.assertEqual((self.root / "usr/share/quorate/observe/rules.yml").read_text(),
                         (ROOT / "packaging/observe/rules.yml").read_text())
        self.assert_budget_holds(Node(self.root, "/usr/bin"))
        for folder in ("image", "rootfs"):
            (self.dir / folder).mkdir()
        run("tar", "-xf", only("*-image-amd64.tar"), "-C", self.dir / "image")
        run(sys.executable, ROOT / "tests/installed/layout.py", self.dir / "image", self.dir / "rootfs")
        self.assert_budget_holds(Node(self.dir / "rootfs", "/usr/bin"))

    def test_chart(self) -> None:
        helm = ROOT / "build/conda-kubernetes/bin/helm"
        if not helm.exists():
            self.skipTest("Helm is missing; run tests/deploy/prepare kubernetes")
        self.assertIn("name: quorate", run(helm, "show", "chart", only("*.tgz")))
        values = ROOT / "packaging/helm/examples/production.yaml"
        self.assertIn("kind: StatefulSet", run(helm, "template", only("*.tgz"), "-f", values))

    def test_signature_and_checksums(self) -> None:
        verify = ["ssh-keygen", "-Y", "verify", "-f", SIGNERS, "-I", "quorate", "-n", "file", "-s", DIST / "SHA256SUMS.sig"]
        sums = (DIST / "SHA256SUMS").read_text()
        run(*verify, input=sums)
        with self.assertRaises(AssertionError):
            run(*verify, input=sums + "\n")
        checked = re.findall(r"(.*): OK", run("sha256sum", "-c", "SHA256SUMS", cwd=DIST, env={"LC_ALL": "C"}))
        self.assertEqual({*checked, "SHA256SUMS", "SHA256SUMS.sig"}, {file.name for file in DIST.iterdir()})

    def test_sbom_and_licenses(self) -> None:
        validate = """import sys
from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator
sys.exit(JsonStrictValidator(SchemaVersion.V1_6).validate_str(sys.stdin.read()))"""
        sources = run("tar", "-tf", only("*-third-party-source.tar"))
        for file in DIST.glob("*.cdx.json"):
            arch = re.search("amd64|arm64", file.name)[0]
            run(TOOLS / "python", "-c", validate, input=file.read_text())
            components = {c["name"]: c for c in json.loads(file.read_text())["components"]}
            program = (self.root / self.unpack(arch)[1:] / "quorated").read_bytes()
            self.assertEqual(components["quorated"]["hashes"][0]["content"], hashlib.sha256(program).hexdigest())
            licenses = only(f"*-licenses-{arch}.txt").read_text()
            for name in ("libc6-dev", "libssl-dev", "librocksdb-dev", "curl", "node-react-dom", "ca-certificates"):
                source, version = (p["value"] for p in components[name]["properties"])
                self.assertIn(f"\n{source} {version} (", licenses)
            self.assertIn(f"glibc_{components['libc6-dev']['properties'][1]['value']}.dsc", sources)
            self.assertIn("Version 2.1, February 1999", licenses)

    def reach(self, node: Node, port: int, host: str = "localhost") -> tuple[str, str]:
        """Returns what quorated and quoratectl say after they have called the HTTPS server at @port."""
        with node:
            node.apply("provider", "own", dialect="openai", base_url=f"https://{host}:{port}/v1", allow_private=True)
            daemon = node.chat(node.key, "own/model")[1]
            try:
                client = node.ctl("get", "teams", "--endpoint", f"https://{host}:{port}")
            except AssertionError as error:
                client = str(error)
        return daemon, client

    def test_root_certificates_of_the_host(self) -> None:
        bin_dir = self.unpack()
        places = [("/etc/ssl/certs/ca-certificates.crt", {}), ("/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", {}),
                  ("/etc/ssl/ca-bundle.pem", {}), ("/etc/ssl/cert.pem", {}), ("/own.pem", {"SSL_CERT_FILE": "/own.pem"})]
        with https_upstream(self.dir, "/CN=Test authority") as port:
            for path, env in places:
                with self.subTest(path):
                    file = self.write(path, (self.dir / "ca.pem").read_text())
                    daemon, client = self.reach(Node(self.root, bin_dir, **env), port)
                    file.unlink()
                    self.assertIn("over TLS", daemon)
                    self.assertNotIn("exit code", client)

    def test_bundled_root_certificates(self) -> None:
        # The test's authority has a public one's name but not its key. The error shows whether that name is known.
        bin_dir = self.unpack()
        with https_upstream(self.dir, "/C=US/O=Internet Security Research Group/CN=ISRG Root X1") as port:
            for message in self.reach(Node(self.root, bin_dir), port):
                self.assertRegex(message, "signature failure|invalid padding|too large for modulus|wrong signature length")
            for message in self.reach(Node(self.root, bin_dir, SSL_CERT_DIR="/state"), port):
                self.assertIn("unable to get local issuer", message)

    def test_dns_on_a_host_that_is_configured_for_modules(self) -> None:
        self.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")
        self.write("/etc/nsswitch.conf", "hosts: resolve [UNAVAIL=return] dns\n")
        self.write("/usr/lib/ssl/openssl.cnf", "config_diagnostics = 1\nopenssl_conf = init\n[init]\nproviders = providers\n"
                                               "[providers]\nfips = fips\n[fips]\nactivate = 1\n")
        with https_upstream(self.dir, "/CN=Test authority") as port, name_server():
            self.write("/etc/ssl/cert.pem", (self.dir / "ca.pem").read_text())
            daemon, client = self.reach(Node(self.root, self.unpack()), port, "localhost.localdomain")
        self.assertIn("over TLS", daemon)
        self.assertNotIn("exit code", client)


if __name__ == "__main__":
    unittest.main()
