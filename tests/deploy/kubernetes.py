#!/usr/bin/env python3
"""Installs the Helm chart into a real kube-apiserver, and starts nodes from the objects that it stored.

There is no kubelet. Pod stands in for it: it creates a container's files from its volumes, and runs its command.
"""

import base64
import json
import signal
import subprocess
from pathlib import Path
from typing import Any

import harness
from harness import BIN, ROOT, check, run, until

CHART = ROOT / "packaging/helm/quorate"
EXAMPLES = ROOT / "packaging/helm/examples"
ADDRESSES = ["127.0.1.1", "127.0.1.2", "127.0.1.3"]


def get(*what: str) -> Any:
    return json.loads(run("kubectl", "get", *what, "--output=json"))


def start_api_server(work: Path) -> None:
    def spawn(*command: object) -> None:
        with (work / f"{command[0]}.log").open("w") as log:
            subprocess.Popen([str(word) for word in command], stdout=log, stderr=log, cwd=work)

    run("openssl", "genrsa", "-out", work / "accounts.key", "2048")
    (work / "tokens.csv").write_text("test,admin,1,system:masters\n")
    spawn(
        "etcd", "--unsafe-no-fsync", "--listen-client-urls=http://127.0.0.1:2379", "--advertise-client-urls=http://127.0.0.1:2379"
    )
    spawn(
        "kube-apiserver",
        "--etcd-servers=http://127.0.0.1:2379",
        "--bind-address=127.0.0.1",
        "--advertise-address=127.0.0.1",
        "--endpoint-reconciler-type=none",
        "--service-cluster-ip-range=127.100.0.0/24",
        "--cert-dir=certs",
        "--token-auth-file=tokens.csv",
        "--service-account-issuer=https://127.0.0.1:6443",
        "--service-account-key-file=accounts.key",
        "--service-account-signing-key-file=accounts.key",
    )
    run(
        "kubectl",
        "config",
        "set-cluster",
        "test",
        "--server=https://127.0.0.1:6443",
        f"--certificate-authority={work}/certs/apiserver.crt",
    )
    run("kubectl", "config", "set-credentials", "test", "--token=test")
    run("kubectl", "config", "set-context", "test", "--cluster=test", "--user=test")
    run("kubectl", "config", "use-context", "test")
    until("the API server is ready", lambda: get("namespace", "default"))
    run("kubectl", "label", "namespace", "default", "pod-security.kubernetes.io/warn=restricted")
    # The operators' own definitions are not packaged, so the fields of these kinds are not validated.
    for group, kind in (
        ("cert-manager.io", "Certificate"),
        ("monitoring.coreos.com", "ServiceMonitor"),
        ("monitoring.coreos.com", "PrometheusRule"),
    ):
        plural, schema = f"{kind.lower()}s", {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
        run(
            "kubectl",
            "create",
            "--filename=-",
            input=json.dumps(
                {
                    "apiVersion": "apiextensions.k8s.io/v1",
                    "kind": "CustomResourceDefinition",
                    "metadata": {"name": f"{plural}.{group}"},
                    "spec": {
                        "group": group,
                        "scope": "Namespaced",
                        "names": {"kind": kind, "plural": plural},
                        "versions": [{"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}],
                    },
                }
            ),
        )
    run("kubectl", "wait", "--for=condition=established", "crd", "--all")


def volume_files(volume: dict[str, Any]) -> dict[str, bytes]:
    if "projected" in volume:
        return {path: data for source in volume["projected"]["sources"] for path, data in volume_files(source).items()}
    if source := volume.get("configMap"):
        files = {key: text.encode() for key, text in get("configmap", source["name"])["data"].items()}
    elif source := volume.get("secret"):
        files = {
            key: base64.b64decode(text) for key, text in get("secret", source.get("secretName") or source["name"])["data"].items()
        }
    else:
        return {}
    return {item["path"]: files[item["key"]] for item in source["items"]} if "items" in source else files


class Pod:
    """Pods share one network here, so each listens on its own loopback address, and `names` replaces service names."""

    prefix: tuple[str, ...] = ()  # The command that gives the container its user.

    def __init__(self, work: Path, workload: Any, name: str, address: str, names: dict[str, str]) -> None:
        spec = workload["spec"].get("template", workload)["spec"]
        self.name, self.address, self.root, self.container = name, address, work / name, spec["containers"][0]
        self.replacements = {
            **names,
            "$(POD_NAME)": name,
            "[::]": address,
            "127.0.0.1": address,
            "localhost": address,
            **{path: f"{self.root}{path}" for path in ("/etc/quorate", "/var/lib/quorate")},
        }
        volumes = {volume["name"]: volume_files(volume) for volume in spec["volumes"]}
        for mount in self.container["volumeMounts"]:
            target, files = Path(f"{self.root}{mount['mountPath']}"), volumes.get(mount["name"], {})
            if "subPathExpr" in mount:
                target, files = target.parent, {target.name: files[mount["subPathExpr"].replace("$(POD_NAME)", name)]}
            target.mkdir(parents=True, exist_ok=True)
            for path, data in files.items():
                (target / path).write_bytes(self.localize(data.decode()).encode() if path.endswith(".yaml") else data)
        self.env = {variable["name"]: self.localize(variable.get("value", name)) for variable in self.container["env"]}
        self.arguments = [self.localize(word) for word in self.container["args"]]

    def localize(self, text: str) -> str:
        for old, new in self.replacements.items():
            text = text.replace(old, new)
        return text

    def start(self) -> "Pod":
        with (self.root / "log").open("a") as log:
            self.process = subprocess.Popen(
                [
                    "/usr/bin/unshare",
                    "--uts",
                    "/bin/sh",
                    "-c",
                    '/bin/hostname "$0" && exec "$@"',
                    self.name,
                    *self.prefix,
                    BIN / "quorated",
                    *self.arguments,
                ],
                env=self.env,
                stderr=log,
            )
        return self

    def stop(self) -> int:
        self.process.send_signal(signal.SIGINT)
        return self.process.wait()

    def fetch(self, port_name: str, path: str, scheme: str = "http", *options: str) -> str:
        port = next(port["containerPort"] for port in self.container["ports"] if port["name"] == port_name)
        trust = ["--cacert", self.env["QUORATE_CACERT"]] if scheme == "https" else []
        return run(
            "curl", "-sS", "--fail-with-body", "--max-time", "30", *trust, *options, f"{scheme}://{self.address}:{port}{path}"
        )

    def await_probes(self) -> None:
        for probe in (self.container[kind]["httpGet"] for kind in ("livenessProbe", "readinessProbe")):
            try:
                until(
                    f"{self.name} passes {probe}",
                    lambda probe=probe: self.fetch(probe["port"], probe["path"], probe["scheme"].lower()),
                    90,
                )
            except TimeoutError:
                print((self.root / "log").read_text()[-3000:])
                raise

    def ctl(self, *arguments: str) -> Any:
        return json.loads(run(BIN / "quoratectl", "-o", "json", *arguments, env=self.env))

    def private_keys(self) -> set[str]:
        return {text for file in (self.root / "etc").rglob("*") if file.is_file() and "PRIVATE KEY" in (text := file.read_text())}


def helm_install(release: str, *options: object) -> None:
    done = subprocess.run(
        ["helm", "upgrade", "--install", "--no-hooks", release, CHART, *map(str, options)],
        capture_output=True,
        text=True,
        check=False,
    )
    check(f"the API server accepts {release} without a warning", done.returncode == 0 and not done.stderr, done.stderr)


def render(*options):
    """Returns the objects by kind and name, after the API server has checked them strictly."""
    text = run("helm", "template", "options", CHART, *options)
    listed = run("kubectl", "apply", "--dry-run=server", "--validate=strict", "--output=json", "--filename=-", input=text)
    return {(item["kind"], item["metadata"]["name"]): item for item in json.loads(listed)["items"]}


def check_options():
    container = {"name": "helper", "image": "helper"}
    affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": "rack"}]}}
    values = {
        "fullnameOverride": "llm",
        "nameOverride": "gateway",
        "commonLabels": {"cost-center": "7"},
        "commonAnnotations": {"owner": "platform"},
        "podLabels": {"mesh": "on"},
        "podSecurityContext": {"runAsUser": 1000000001, "fsGroup": None},
        "containerSecurityContext": {"readOnlyRootFilesystem": False},
        "affinity": affinity,
        "initContainers": [container | {"name": "first"}],
        "livenessProbe": {"failureThreshold": 9},
        "startupProbe": {"enabled": False},
        "serviceAccount": {"create": False, "name": "existing"},
        "service": {"type": "LoadBalancer", "loadBalancerSourceRanges": ["127.0.0.0/8"]},
        "gateways": {"sidecars": [container], "podLabels": {"mesh": "off"}, "readinessProbe": {"tcpSocket": {"port": 8080}}},
    }
    file = Path.home() / "options.json"
    file.write_text(json.dumps(values))
    objects = render("--values", file)
    servers, gateways = (objects[key]["spec"]["template"] for key in (("StatefulSet", "llm"), ("Deployment", "llm-gateway")))
    node, context = servers["spec"]["containers"][0], servers["spec"]["securityContext"]
    metadata = [item["metadata"] for item in objects.values()]
    for what, actual, expected in (
        ("labels", {meta["labels"].get("cost-center") for meta in (*metadata, servers["metadata"])}, {"7"}),
        ("annotations", {meta["annotations"].get("owner") for meta in metadata}, {"platform"}),
        ("names", {meta["labels"]["app.kubernetes.io/name"] for meta in metadata}, {"gateway"}),
        ("a role's labels", [pod["metadata"]["labels"]["mesh"] for pod in (servers, gateways)], ["on", "off"]),
        ("the pod's context", [context.get(key) for key in ("runAsUser", "fsGroup", "runAsNonRoot")], [1000000001, None, True]),
        ("the container's context", node["securityContext"]["readOnlyRootFilesystem"], False),
        ("affinity", servers["spec"]["affinity"], affinity),
        ("init containers", [c["name"] for c in servers["spec"]["initContainers"]], ["first"]),
        ("sidecars", [len(pod["spec"]["containers"]) for pod in (servers, gateways)], [1, 2]),
        ("probes", [node["livenessProbe"]["failureThreshold"], node.get("startupProbe")], [9, None]),
        ("another kind of probe", "httpGet" in gateways["spec"]["containers"][0]["readinessProbe"], False),
        (
            "the service account",
            [servers["spec"]["serviceAccountName"], "ServiceAccount" in dict(objects.keys())],
            ["existing", False],
        ),
        ("source ranges", objects["Service", "llm"]["spec"]["loadBalancerSourceRanges"], ["127.0.0.0/8"]),
    ):
        check(f"the values set {what}", actual == expected, actual)
    for how in ("--api-versions=security.openshift.io/v1", "--set=global.compatibility.openshift.adaptSecurityContext=force"):
        text = run("helm", "template", CHART, "--values", EXAMPLES / "production.yaml", how)
        check(f"with {how}, no pod asks for a user or a group", "65532" not in text and "runAsNonRoot" in text)
    backups = "tls.enabled=true,tls.secretName=tls,backup.enabled=true,backup.existingClaim=backups"
    objects = render("--set", f"{backups},settings.confinement.landlock=true")
    files = [text for role in ("server", "gateway") for text in objects["ConfigMap", f"options-quorate-{role}"]["data"].values()]
    allowed = ["/var/backups/quorate" in text for text in files]
    check("under Landlock, servers may write to the backup volume", allowed == [True, True, True, False], files)


def check_variants() -> None:
    check("helm lint finds nothing", run("helm", "lint", "--strict", CHART))
    production = ("--values", EXAMPLES / "production.yaml", "--set-file", f"metrics.rules={ROOT}/packaging/observe/rules.yml")
    helm_install("production", *production)
    helm_install("quorate-eu", "--values", EXAMPLES / "multi-region.yaml", "--set", "region=eu,servers.advertise={127.0.1.1}")
    helm_install("edge", "--set", "servers.replicas=0,cluster.join={127.0.1.1:8082},gateways.autoscaling.enabled=false")
    helm_install("csi", "--set", "peerTLS.source=cert-manager-csi,peerTLS.issuerRef.name=ca,gateways.enabled=false,holdLevel=6")
    check_options()
    # The API server accepts a pod template with misspelled fields unless it is asked to be strict.
    run(
        "kubectl",
        "apply",
        "--dry-run=server",
        "--validate=strict",
        "--filename=-",
        input=run("helm", "template", "strict", CHART, *production),
    )
    issued = {certificate["spec"]["secretName"] for certificate in get("certificates")["items"]}
    mounted = json.dumps([get("statefulset", "production-quorate"), get("deployment", "production-quorate-gateway")])
    expected = {f"production-quorate-{suffix}" for suffix in ("0-peer", "1-peer", "2-peer", "gateway-peer", "tls")}
    check(
        "cert-manager is asked for the Secrets that the pods mount",
        expected <= issued and all(f'"{name}"' in mounted for name in expected),
    )
    check(
        "nodes know the URL of the Ingress",
        "public_url: https://llm.example.com\n" in get("configmap", "production-quorate-gateway")["data"]["gateway.yaml"],
    )
    for values, message in (
        ("servers.replica=3", "replica"),
        ("settings.limits.bodys=1GiB", "bodys"),
        ("gateways.settings.worker=1", "worker"),
        ("podSecurityContext.runAsUsr=1", "runAsUsr"),
        ("podLabels.app\\.kubernetes\\.io/name=other", "selects its pods by it"),
        ("peerTLS.source=cert-manager", "issuerRef.name is required"),
        ("cluster.join={127.0.1.1:8082}", "set cluster.expect"),
        ("backup.enabled=true", "tls.enabled"),
        ("metrics.serviceMonitor.enabled=true", "would block Prometheus"),
    ):
        refusal = subprocess.run(["helm", "template", CHART, "--set", values], capture_output=True, text=True, check=False).stderr
        check(f"{values} is refused with the reason", message in refusal, refusal)


def form_cluster(work: Path, stateful_set: str, names: dict[str, str]) -> list[Pod]:
    servers = [
        Pod(work, get("statefulset", stateful_set), f"{stateful_set}-{i}", address, names).start()
        for i, address in enumerate(ADDRESSES)
    ]
    for pod in servers:
        pod.await_probes()
    check(
        f"the pods of {stateful_set} form one cluster",
        until(
            "three voters", lambda: [member["role"] for member in servers[0].ctl("cluster", "status")["members"]] == ["voter"] * 3
        ),
    )
    # The only key that pods share is that of the HTTPS certificate, if there is one.
    shared = set.intersection(*(pod.private_keys() for pod in servers))
    check(
        "each sees only its own peer key",
        all(len(pod.private_keys() - shared) == 1 for pod in servers) and len(shared) == ("QUORATE_CACERT" in servers[0].env),
    )
    check("Prometheus can scrape them", all("quorate_cluster_voters" in pod.fetch("metrics", "/metrics") for pod in servers))
    return servers


def check_chart(work: Path) -> None:
    secrets, backups = work / "secrets", work / "backups"
    run(ROOT / "packaging/helm/create-secrets", secrets, "real-quorate", "3")
    run(ROOT / "packaging/helm/create-secrets", secrets, "real-quorate", "3")
    other = subprocess.run(
        [ROOT / "packaging/helm/create-secrets", work / "other", "real-quorate", "3"], capture_output=True, text=True, check=False
    )
    check("create-secrets does not replace the master key", other.returncode == 1 and "master key" in other.stderr, other.stderr)
    run(
        "openssl",
        "req",
        "-x509",
        "-CA",
        "ca.pem",
        "-CAkey",
        "ca.key",
        "-subj",
        "/CN=https",
        "-newkey",
        "ec",
        "-pkeyopt",
        "ec_paramgen_curve:P-256",
        "-nodes",
        "-keyout",
        "https.key",
        "-out",
        "https.pem",
        "-addext",
        "basicConstraints=CA:FALSE",
        "-addext",
        "subjectAltName=" + ",".join(f"IP:127.0.1.{i}" for i in range(1, 6)),
        cwd=secrets,
    )
    run(
        "kubectl",
        "create",
        "secret",
        "generic",
        "https",
        "--from-file=ca.crt=ca.pem,tls.crt=https.pem,tls.key=https.key",
        cwd=secrets,
    )
    helm_install(
        "real",
        "--set",
        "tls.enabled=true,tls.secretName=https,backup.enabled=true,backup.existingClaim=backups,settings.workers=1",
        "--set",
        "cluster.expect=3,cluster.join={" + ",".join(f"{address}:8082" for address in ADDRESSES) + "}",
    )
    backups.mkdir()
    names = {f"real-quorate-{i}.real-quorate-servers.default.svc.cluster.local": address for i, address in enumerate(ADDRESSES)}
    names |= {"real-quorate-admin": ADDRESSES[0], "/var/backups/quorate": str(backups)}
    servers = form_cluster(work, "real-quorate", names)

    run(BIN / "quoratectl", "team", "create", "apps", "--budget", "20usd/day", env=servers[0].env)
    key = servers[0].ctl("key", "create", "--team", "apps")["secret"]
    gateways = [
        Pod(work, get("deployment", "real-quorate-gateway"), f"real-quorate-gateway-{i}", f"127.0.1.{i}", names).start()
        for i in (4, 5)
    ]
    for pod in gateways:
        pod.await_probes()
        check(
            f"{pod.name} serves a key",
            "chat.completion"
            in pod.fetch(
                "gateway",
                "/v1/chat/completions",
                "https",
                "--header",
                f"authorization: Bearer {key}",
                "--json",
                '{"model": "sim/echo", "messages": [{"role": "user", "content": "Hello"}]}',
            ),
        )
    check(
        "a gateway that is scaled away leaves the cluster",
        gateways.pop().stop() == 0
        and until(
            "one gateway",
            lambda: [gateway["name"] for gateway in servers[0].ctl("cluster", "status")["gateways"]] == [gateways[0].name],
        ),
    )

    job = json.loads(run("kubectl", "create", "--output=json", "--filename=-", input=run("helm", "get", "hooks", "real")))
    schedule = Pod(work, job, "job", ADDRESSES[0], names)
    run(BIN / "quoratectl", *schedule.arguments, env=schedule.env)
    check("the Job schedules a backup", until("a backup is written", lambda: list(backups.glob("*.snapshot"))))
    for pod in gateways + servers:
        pod.stop()


def check_manifest(work: Path) -> None:
    """Follows the instructions at the top of packaging/kubernetes/quorate.yaml."""
    run(ROOT / "packaging/certify", work / "plain", "quorate-0", "quorate-1", "quorate-2")
    (work / "plain/ca.key").unlink()
    run("kubectl", "create", "secret", "generic", "quorate-secrets", f"--from-file={work}/plain")
    run("kubectl", "apply", "--validate=strict", "--warnings-as-errors", "--filename", ROOT / "packaging/kubernetes/quorate.yaml")
    form_cluster(work, "quorate", {f"quorate-{i}.quorate-nodes": address for i, address in enumerate(ADDRESSES)})


def test(work: Path) -> None:
    start_api_server(work)
    check_variants()
    check_chart(work)
    check_manifest(work)


if __name__ == "__main__":
    harness.main(test, ROOT / "build/conda-kubernetes-server/bin")
