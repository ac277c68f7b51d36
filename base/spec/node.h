/* What a node reads at its start: `quorated --config FILE`. */
#ifndef BASE_SPEC_NODE_H_
#define BASE_SPEC_NODE_H_

#include "base/ip/ip.h"
#include "base/spec/field.h"

enum consensus_preset : int;
enum export_names : int;
enum log_level : int;

#define CONFIG_BODIES_BYTES    (1u << 30)
#define CONFIG_CACHE_BYTES     (256u << 20)
#define CONFIG_RESPONSES_BYTES (64u << 20)
#define CONFIG_JOIN_MAX        15
#define CONFIG_ORIGINS_MAX     256

#define CONFIG_TEXTS_MAX   256
#define CONFIG_ISSUERS_MAX 15

struct config_texts {
    const char **v;
    size_t n;
};

/* An issuer of tokens other than the one that people log in with. */
struct config_issuer {
    const char *issuer, *groups;
    const char *group_prefix; /* May be NULL. */
    struct config_texts audiences;
    bool userinfo;
};

/* The gateway as an OAuth issuer. */
struct config_login {
    bool enabled;
    uint64_t token_ms, max_ms, grace_ms;
    const char *scope, *claude_settings_file; /* Each may be NULL. */
    struct config_texts redirect_uris;
};

struct config_vault {
    const char *address; /* NULL if Vault is not used. */
    enum { CONFIG_VAULT_TOKEN, CONFIG_VAULT_KUBERNETES, CONFIG_VAULT_APPROLE } auth;
    const char *credential_file, *prefix;
    const char *auth_path, *role, *namespace, *ca; /* Each may be NULL. */
    uint64_t refresh_ms;
};

struct config_confinement {
    bool enabled, required, landlock;
    struct config_texts read_paths, write_paths;
};

struct config {
    struct arena arena; /* Of all strings. */
    const char *name, *region, *data_dir;
    const char *listen_gateway, *listen_admin, *listen_peer;
    const char *listen_metrics; /* NULL: metrics are served on the admin listener only. */
    const char *advertise_gateway, *advertise_admin, *advertise_peer;
    const char *public_url;         /* Without a trailing slash. */
    const char *tls_cert, *tls_key; /* NULL: the gateway speaks plain HTTP. */
    const char *peer_ca, *peer_cert, *peer_key;
    enum { CONFIG_ROLE_SERVER, CONFIG_ROLE_GATEWAY } role;
    bool bootstrap;
    int64_t expect, voters;                                      /* expect is 0 if unset. */
    uint64_t replace_after_ms, remove_after_ms, forget_after_ms; /* 0: never. */
    const char *join[CONFIG_JOIN_MAX];
    size_t n_join;
    const char **cors_origins; /* Of pages that may call the gateway from a browser. */
    size_t n_cors_origins;
    const char *admin_token_file, *master_key_file;
    const char *oidc_issuer; /* NULL: people have admin tokens. */
    const char *oidc_client_id, *oidc_client_secret_file, *oidc_scope, *oidc_groups;
    const char *oidc_admin_group, *oidc_read_group; /* NULL: nobody; "*": everybody. */
    const char *oidc_operator_group, *oidc_analyst_group, *oidc_team_admin_prefix;
    const char *oidc_developer_prefix;
    struct config_texts oidc_audiences;
    bool oidc_userinfo;
    const char *oidc_ca;
    struct config_issuer *oidc_issuers;
    size_t n_oidc_issuers;
    struct config_login oidc_login;
    struct ip_ranges trusted_proxies, admin_allowed_ips;
    const char *client_ip_header;
    bool records_client_ip;
    bool records_cache_misses;
    const char *proxy_url, *proxy_credentials_file;
    struct config_texts no_proxy;
    bool proxy_from_env;
    struct config_vault vault;
    struct config_confinement confinement;
    const char *secrets_env_prefix, *secrets_dir; /* NULL: defaults. */
    int64_t workers;                              /* 0: one a core. */
    enum consensus_preset preset;
    int64_t election_ms, heartbeat_ms; /* 0: the preset's. */
    bool prefer_leader;
    enum { CONFIG_JOURNAL_STRICT, CONFIG_JOURNAL_WATERMARK } journal;
    uint64_t body_bytes_max, drain_ms, stale_ms;
    int64_t provider_conns; /* Of a worker to one provider. */
    uint64_t quiet_ms;      /* A stream that says nothing for so long gives a sign of life. */
    uint64_t lame_duck_ms;  /* Asked to stop, it serves on for so long: load balancers look away. */
    uint64_t
        memory_bytes; /* The budget. The memory sizes below are UINT64_MAX if they follow it. */
    uint64_t bodies_bytes_max; /* Of all large request bodies together. */
    uint64_t cache_bytes_max;  /* Of answers that are given again. */
    uint64_t cache_disk_bytes_max;
    uint64_t responses_bytes_max, responses_disk_bytes_max; /* Of node/policy/items. */
    uint64_t records_bytes_max, records_keep_ms; /* Of requests and spans; 0 bytes: none. */
    uint64_t records_repair_delay_ms, records_repair_bytes; /* The bytes are per second. */
    const char *clickhouse_url; /* Where records are kept as well; NULL: nowhere. */
    const char *clickhouse_database, *clickhouse_user, *clickhouse_password_file;
    uint64_t clickhouse_interval_ms;
    const char *traces_url; /* Where our own requests go as spans; NULL: nowhere. */
    const char *traces_headers_file;
    int64_t traces_percent;
    uint64_t traces_slow_ms;
    int64_t traces_cost_pusd;
    const char *traces_metrics_url; /* NULL: no metrics are sent. */
    uint64_t traces_interval_ms;
    int traces_json; /* Else protobuf. */
    int traces_conventions;
    enum export_names traces_names;
    uint64_t disk_low; /* Bytes; 0: 64 MiB, or a tenth of a smaller disk. */
    enum log_level log_level;
};

extern const struct field_table node_table;

#endif /* BASE_SPEC_NODE_H_ */
