#include "base/spec/node.h"

#include "base/check.h"
#include "base/limits.h"

#define NODE_TEXT(name, type, flags, member, text)                                      \
    {                                                                                   \
        name, FIELD_##type, (flags) | FIELD_CSTR, FIELD_AT(config, member), .doc = text \
    }
#define NODE_SECTION(name, flags, section, text)                         \
    {                                                                    \
        name, FIELD_OBJECT, flags, .table = &node_##section, .doc = text \
    }
#define NODE_TABLE(section) \
    static const struct field_table node_##section = {FIELD_ROWS(node_##section##_rows)}

static void node_read_join(struct field_reader *r, const struct field_at *at, const struct field *f,
                           yyjson_val *v, void *to)
{
    struct config *c = to;
    yyjson_val *one;
    size_t i, n;

    if (!yyjson_is_arr(v) || yyjson_arr_size(v) > CONFIG_JOIN_MAX) {
        field_refuse(r, at, f, v);
        return;
    }
    yyjson_arr_foreach(v, i, n, one)
    {
        struct field_at here = {at, NULL, i};
        field_value(r, &here, f->item, one, &c->join[c->n_join++]);
    }
}

/* Scheme and host, with the port if it is not the scheme's own; no path but "/". */
static bool node_is_origin(struct slice s)
{
    size_t scheme = slice_starts(s, SLICE("https://"))  ? 8
                    : slice_starts(s, SLICE("http://")) ? 7
                                                        : 0;
    struct slice host = slice_of(s.p + scheme, s.n - scheme);

    return slice_eq(s, SLICE("*")) ||
           (scheme > 0 && host.n > 0 && host.p[0] != '/' && slice_find(host, '/') + 1 >= host.n);
}

static void node_read_origins(struct field_reader *r, const struct field_at *at,
                              const struct field *f, yyjson_val *v, void *to)
{
    struct config *c = to;
    yyjson_val *one;
    size_t i, n;

    if (!yyjson_is_arr(v) || yyjson_arr_size(v) > CONFIG_ORIGINS_MAX) {
        field_refuse(r, at, f, v);
        return;
    }
    c->cors_origins = arena_zalloc(r->arena, (yyjson_arr_size(v) + 1) * sizeof *c->cors_origins);
    yyjson_arr_foreach(v, i, n, one)
    {
        struct field_at here = {at, NULL, i};
        const char **to_origin = &c->cors_origins[c->n_cors_origins++];
        field_value(r, &here, f->item, one, to_origin);
        if (*to_origin != NULL && !node_is_origin(slice_str(*to_origin))) {
            field_refuse(r, at, f, v);
        }
    }
}

static const struct field node_join_item = {.type = FIELD_ADDR, .flags = FIELD_CSTR};
static const struct field node_origin_item = {
    .type = FIELD_TEXT, .flags = FIELD_CSTR | FIELD_FILLED, .max = 255};

static const struct field node_listen_rows[] = {
    NODE_TEXT("gateway", ADDR, FIELD_REQUIRED, listen_gateway, "Where clients connect."),
    NODE_TEXT("admin", ADDR, FIELD_REQUIRED, listen_admin,
              "The admin API, metrics and the dashboard; without tls on a loopback address only."),
    NODE_TEXT("peer", ADDR, FIELD_REQUIRED, listen_peer, "Where the other nodes connect."),
};
NODE_TABLE(listen);
static const struct field node_advertise_rows[] = {
    NODE_TEXT("gateway", TEXT, FIELD_FILLED, advertise_gateway,
              "The address that others tell clients; without it listen.gateway."),
    NODE_TEXT("peer", ADDR, 0, advertise_peer,
              "The address that other nodes dial; without it listen.peer."),
};
NODE_TABLE(advertise);
static const struct field node_tls_rows[] = {
    NODE_TEXT("cert", FILE, 0, tls_cert, "The certificate of gateway and admin API, as PEM."),
    NODE_TEXT("key", FILE, 0, tls_key, "Its private key."),
};
NODE_TABLE(tls);
static const struct field node_peer_tls_rows[] = {
    NODE_TEXT("ca", FILE, FIELD_REQUIRED, peer_ca, "The authority of all nodes' certificates."),
    NODE_TEXT("cert", FILE, FIELD_REQUIRED, peer_cert,
              "This node's certificate: its name is the node's."),
    NODE_TEXT("key", FILE, FIELD_REQUIRED, peer_key, "Its private key."),
};
NODE_TABLE(peer_tls);
static const struct field node_cluster_rows[] = {
    {"bootstrap", FIELD_BOOL, FIELD_AT(config, bootstrap), .otherwise = "false",
     .doc = "Begins a new cluster when there is none on its disk: on the first node only."},
    {"join", FIELD_LIST, .read = node_read_join, .item = &node_join_item,
     .values = "a list of at most 15 HOST:PORT", .doc = "Peer addresses of nodes that are there."},
};
NODE_TABLE(cluster);
static const struct field node_cors_rows[] = {
    {"origins", FIELD_LIST, .read = node_read_origins, .item = &node_origin_item,
     .values = "a list of at most 256 origins, such as https://app.example",
     .doc = "Whose pages may call the gateway from a browser; without it none."},
};
NODE_TABLE(cors);
static const struct field node_oidc_rows[] = {
    NODE_TEXT("issuer", TEXT, FIELD_REQUIRED | FIELD_FILLED, oidc_issuer,
              "Its address, as it is in its tokens; they are taken by the admin API."),
    NODE_TEXT(
        "client_id", TEXT, FIELD_REQUIRED | FIELD_FILLED, oidc_client_id,
        "What the issuer calls this cluster; https://NODE/ui/ is where it sends people back."),
    NODE_TEXT("client_secret_file", FILE, 0, oidc_client_secret_file,
              "Holds the secret that belongs to it, if the issuer wants one."),
    {"scope", FIELD_TEXT, FIELD_CSTR | FIELD_FILLED, FIELD_AT(config, oidc_scope),
     .otherwise = "openid email profile", .doc = "What the issuer is asked to tell of people."},
    {"groups", FIELD_TEXT, FIELD_CSTR | FIELD_FILLED, FIELD_AT(config, oidc_groups),
     .otherwise = "groups", .doc = "The claim that has the groups, or roles, of a person."},
    NODE_TEXT("admin_group", TEXT, FIELD_FILLED, oidc_admin_group,
              "Who is in it may read and change; *: everybody who can log in."),
    NODE_TEXT("operator_group", TEXT, FIELD_FILLED, oidc_operator_group,
              "Who is in it may read, move members, correct budgets and revoke keys."),
    NODE_TEXT("team_admin_prefix", TEXT, FIELD_FILLED, oidc_team_admin_prefix,
              "Who is in a group of this prefix and a team's name manages that team."),
    NODE_TEXT("read_group", TEXT, FIELD_FILLED, oidc_read_group,
              "Who is in it may read; *: everybody who can log in."),
};
NODE_TABLE(oidc);
static const struct field node_secrets_rows[] = {
    NODE_TEXT("env_prefix", TEXT, FIELD_FILLED, secrets_env_prefix,
              "Only variables that begin so may be named as {env: ...} by a resource."),
    NODE_TEXT("dir", FOLDER, 0, secrets_dir,
              "Only files in this folder may be named as {file: ...} by a resource."),
};
NODE_TABLE(secrets);
static const struct field node_raft_rows[] = {
    {"preset", FIELD_WORD, FIELD_AT(config, preset), .values = "lan wan test", .otherwise = "lan",
     .doc = "How patient the nodes are with each other: wan for several regions."},
    {"election_ms", FIELD_COUNT, FIELD_FILLED, FIELD_AT(config, election_ms), INT32_MAX,
     .unit = "milliseconds", .doc = "Silence of the leader before another is elected; as preset."},
    {"heartbeat_ms", FIELD_COUNT, FIELD_FILLED, FIELD_AT(config, heartbeat_ms), INT32_MAX,
     .unit = "milliseconds", .doc = "How often the leader is heard; as preset."},
    {"prefer_leader", FIELD_BOOL, FIELD_AT(config, prefer_leader), .otherwise = "false",
     .doc = "Leadership is handed to this node when it is fit."},
};
NODE_TABLE(raft);
static const struct field node_limits_rows[] = {
    {"body", FIELD_SIZE, FIELD_FILLED, FIELD_AT(config, body_bytes_max), HTTP_BODY_BYTES_CAP,
     .otherwise = "32MiB", .values = "a size up to 256MiB, like 32MiB",
     .doc = "The largest request."},
    {"bodies", FIELD_SIZE, FIELD_FILLED, FIELD_AT(config, bodies_bytes_max), INT64_MAX,
     .otherwise = "1GiB", .values = "a size, like 1GiB",
     .doc = "All request bodies over 64KiB that are in memory; beyond it 503."},
    {"cache", FIELD_SIZE, FIELD_AT(config, cache_bytes_max), INT64_MAX, .otherwise = "256MiB",
     .values = "a size, like 256MiB",
     .doc = "Answers that routes with a cache give again; the oldest make room. 0: none."},
    {"cache_disk", FIELD_SIZE, FIELD_AT(config, cache_disk_bytes_max), INT64_MAX,
     .otherwise = "1GiB", .values = "a size, like 1GiB",
     .doc = "The same answers on the disk, sealed, for after a restart; the oldest make room. "
            "0: none."},
    {"disk_low", FIELD_SIZE, FIELD_FILLED, FIELD_AT(config, disk_low), INT64_MAX,
     .values = "a size, like 64MiB",
     .doc = "With less room on the disk it serves nothing new; 64MiB, or a tenth of a smaller "
            "disk."},
    {"drain", FIELD_DURATION, FIELD_AT(config, drain_ms), .otherwise = "600s",
     .doc = "Asked to stop, it lets streams finish for so long."},
    {"lame_duck", FIELD_DURATION, FIELD_AT(config, lame_duck_ms), .otherwise = "10s",
     .doc = "Before that it serves on and /readyz says 503: load balancers look away."},
    {"provider_connections", FIELD_COUNT, FIELD_FILLED, FIELD_AT(config, provider_conns), 1000000,
     .otherwise = "8192", .doc = "Of each worker to one provider, at most."},
    {"quiet", FIELD_DURATION, FIELD_AT(config, quiet_ms), .otherwise = "3s",
     .doc = "A stream that says nothing for so long gives a sign of life; 0s: never. Some clients "
            "give up after 5 s without a byte."},
    {"stale", FIELD_DURATION, FIELD_AT(config, stale_ms), .otherwise = "60s",
     .doc = "How long it spends what it holds of budgets when it is cut off from the others."},
};
NODE_TABLE(limits);
_Static_assert(CONFIG_ORIGINS_MAX == 256 && CONFIG_JOIN_MAX == 15, "as told above");
_Static_assert(ORIGIN_CONNS_MAX == 8192, "as told above");
_Static_assert(HTTP_BODY_BYTES_MAX >> 20 == 32, "as told above");
static const struct field node_records_rows[] = {
    {"size", FIELD_SIZE, FIELD_AT(config, records_bytes_max), INT64_MAX, .otherwise = "4GiB",
     .values = "a size, like 4GiB",
     .doc = "What they take on this node's disk; the oldest make room. 0: none are kept."},
    {"keep", FIELD_DURATION, FIELD_FILLED, FIELD_AT(config, records_keep_ms), .otherwise = "30d",
     .doc = "Older ones go."},
    NODE_TEXT("clickhouse", TEXT, FIELD_FILLED, clickhouse_url,
              "The URL of ClickHouse's HTTP interface: records are written and queried there too."),
    NODE_TEXT("clickhouse_database", TEXT, FIELD_FILLED, clickhouse_database,
              "An existing database for the table; without it, the user's default."),
    NODE_TEXT("clickhouse_user", TEXT, FIELD_FILLED, clickhouse_user,
              "The user to log in as; without it, default."),
    NODE_TEXT("clickhouse_password_file", FILE, 0, clickhouse_password_file,
              "That user's password."),
};
NODE_TABLE(records);
static const struct field node_traces_rows[] = {
    NODE_TEXT(
        "export", TEXT, FIELD_FILLED, traces_url,
        "A backend that takes OpenTelemetry by HTTP, such as http://collector:4318/v1/traces: "
        "each request of this node goes there as a span."),
    NODE_TEXT("headers_file", FILE, 0, traces_headers_file,
              "Headers for it, a line each, such as \"authorization: Bearer ...\"."),
    {"percent", FIELD_COUNT, FIELD_AT(config, traces_percent), 100, .otherwise = "100",
     .doc = "Of the traces in which all goes well; requests that fail go all."},
    {"slow", FIELD_DURATION, FIELD_AT(config, traces_slow_ms), .otherwise = "0s",
     .doc = "What takes so long goes as well; 0s: only by percent."},
    {"cost", FIELD_DECIMAL, FIELD_AT(config, traces_cost_pusd), INT64_C(1000000000000000000),
     .decimals = 12, .unit = "usd", .otherwise = "0",
     .doc = "What costs so much goes as well; 0: only by percent."},
    {"names", FIELD_WORD, FIELD_AT(config, traces_names), .values = "gen_ai openinference langfuse",
     .otherwise = "gen_ai",
     .doc = "openinference, langfuse: their attributes as well, with input and output where a team "
            "has them recorded."},
    {"encoding", FIELD_WORD, FIELD_AT(config, traces_json), .values = "protobuf json",
     .otherwise = "protobuf", .doc = "Of what is sent; not every backend takes JSON."},
    NODE_TEXT(
        "metrics", TEXT, FIELD_FILLED, traces_metrics_url,
        "Where metrics of the GenAI conventions go, such as http://collector:4318/v1/metrics."),
    {"interval", FIELD_DURATION, FIELD_FILLED, FIELD_AT(config, traces_interval_ms),
     .otherwise = "1m", .doc = "How often metrics are sent."},
};
NODE_TABLE(traces);
static const struct field node_log_rows[] = {
    {"level", FIELD_WORD, FIELD_AT(config, log_level), .values = "debug info warn error",
     .otherwise = "info", .doc = "What is written to stderr, one JSON object a line."},
};
NODE_TABLE(log);

static const struct field node_rows[] = {
    NODE_TEXT("name", TEXT, FIELD_REQUIRED | FIELD_FILLED, name,
              "Its name in the cluster, which its peer certificate has too."),
    NODE_TEXT("region", TEXT, FIELD_FILLED, region, "Where it is: any word."),
    NODE_TEXT("data_dir", FOLDER, FIELD_REQUIRED, data_dir, "Its state."),
    NODE_SECTION("listen", FIELD_REQUIRED, listen, "Its own addresses."),
    NODE_SECTION("advertise", 0, advertise, "The same, as others reach them."),
    NODE_SECTION("tls", 0, tls,
                 "Without it gateway and admin API speak plain HTTP/1.1 and HTTP/2."),
    NODE_SECTION("peer_tls", FIELD_REQUIRED, peer_tls,
                 "Nodes speak TLS 1.3 with each other, with a certificate on both sides."),
    NODE_SECTION("cluster", 0, cluster, "How it finds the others."),
    NODE_TEXT("admin_token_file", FILE, FIELD_REQUIRED, admin_token_file,
              "Holds what `quoratectl --token-file` presents."),
    NODE_TEXT("master_key_file", FILE, FIELD_REQUIRED, master_key_file,
              "32 bytes, the same on all nodes: seals the credentials of providers."),
    NODE_SECTION("cors", 0, cors, "Pages in browsers that call the gateway themselves."),
    NODE_SECTION("oidc", 0, oidc, "People log in to the page at /ui/ by OpenID Connect."),
    NODE_SECTION("secrets", 0, secrets, "What resources may name on this node."),
    {"workers", FIELD_COUNT, FIELD_AT(config, workers), 64, .otherwise = "0",
     .doc = "Event loops; 0: one a core."},
    {"journal", FIELD_WORD, FIELD_AT(config, journal), .values = "strict watermark",
     .otherwise = "watermark",
     .doc = "strict: every reservation is on the disk before its request leaves; watermark: ahead "
            "of use, and a crash costs up to two steps a budget."},
    NODE_SECTION("raft", 0, raft, "Elections."),
    NODE_SECTION("limits", 0, limits, "Sizes and times."),
    NODE_SECTION("records", 0, records,
                 "What is kept of each request, and of spans that applications send."),
    NODE_SECTION("traces", 0, traces, "Its requests for a tracing backend."),
    NODE_SECTION("log", 0, log, "What it says."),
};
const struct field_table node_table = {
    .doc = "The configuration of a node: `quorated --config FILE`; `--check` only reads it.",
    FIELD_ROWS(node_rows)};
