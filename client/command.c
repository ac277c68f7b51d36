#include "client/command.h"

#include "base/check.h"

#define APPLY_OPTS OPT_BIT(FILE)
#define DIFF_OPTS  (APPLY_OPTS | OPT_BIT(EXIT_CODE))
#define TEAM_OPTS  (OPT_BIT(ORG) | OPT_BIT(BUDGET) | OPT_BIT(RPM) | OPT_BIT(TPM) | OPT_BIT(TZ))
#define KEY_OPTS                                                                          \
    (OPT_BIT(TEAM) | OPT_BIT(NAME) | OPT_BIT(USER) | OPT_BIT(MODELS) | OPT_BIT(EXPIRES) | \
     OPT_BIT(HASH) | OPT_BIT(CAN))
#define RESOLVE_OPTS \
    (OPT_BIT(NODE) | OPT_BIT(ACTUAL) | OPT_BIT(REASON) | OPT_BIT(KEY) | OPT_BIT(I_KNOW))
#define PROVIDER_OPTS                                                                           \
    (OPT_BIT(VENDOR) | OPT_BIT(URL) | OPT_BIT(DIALECT) | OPT_BIT(KEY_ENV) | OPT_BIT(KEY_FILE) | \
     OPT_BIT(IDENTITY))
#define EXPERIMENT_OPTS (OPT_BIT(KEY) | OPT_BIT(PROMPT) | OPT_BIT(MODEL) | OPT_BIT(EVALUATOR))
#define IMPORT_OPTS     (OPT_BIT(DB) | COMMAND_LOCAL)
#define REQUESTS_OPTS   (OPT_BIT(FILTER) | OPT_BIT(SINCE) | OPT_BIT(UNTIL) | OPT_BIT(FOLLOW))
#define ROUTE_OPTS \
    (OPT_BIT(MODEL) | OPT_BIT(TEAM) | OPT_BIT(KEY) | OPT_BIT(USER) | OPT_BIT(TAG) | OPT_BIT(PROMPT))
#define USAGE_OPTS (OPT_BIT(BY) | OPT_BIT(FILTER) | OPT_BIT(SINCE) | OPT_BIT(UNTIL))

/* words, arguments at least, at most, options, function, usage, what it does */
#define COMMANDS(X)                                                                              \
    X("apply", 0, 0, APPLY_OPTS, cmd_apply, "-f FILE|-",                                         \
      "create and change what a file holds, all or nothing")                                     \
    X("diff", 0, 0, DIFF_OPTS, cmd_diff, "-f FILE|- [--exit-code]",                              \
      "show what apply would change, and whether it would be taken")                             \
    X("export", 0, 0, OPT_BIT(SECRETS), cmd_export, "[--with-secrets KEY]",                      \
      "print all resources as a cluster file; with secrets that the cluster of KEY can open")    \
    X("import litellm", 1, 1, IMPORT_OPTS, cmd_import_litellm, "FILE [--db DUMP]",               \
      "make a cluster file of LiteLLM's config.yaml, and of a dump of its database")             \
    X("import langfuse", 2, 2, COMMAND_LOCAL, cmd_import_langfuse, "SERVER GATEWAY",             \
      "copy prompts, datasets and scores of a Langfuse server to a gateway")                     \
    X("import helicone", 2, 2, COMMAND_LOCAL, cmd_import_helicone, "SERVER GATEWAY",             \
      "copy prompts, datasets and scores of a Helicone server to a gateway")                     \
    X("dataset fill", 1, 1, OPT_BIT(FILTER) | OPT_BIT(SINCE), cmd_dataset_fill,                  \
      "NAME [--filter session=s1,limit=100] [--since 7d]",                                       \
      "make items of what was asked and answered; filters are those of requests")                \
    X("dataset show", 1, 2, 0, cmd_dataset_show, "NAME [EXPERIMENT,EXPERIMENT]",                 \
      "list its items, with the answers and scores of those experiments")                        \
    X("experiment run", 1, 1, EXPERIMENT_OPTS, cmd_experiment_run,                               \
      "DATASET --key K [--prompt a@1,a@2] [--model M,N] [--evaluator E,F]",                      \
      "run prompt versions or models over a dataset, and compare them")                          \
    X("experiment list", 1, 1, 0, cmd_experiment_list, "DATASET",                                \
      "progress, cost and mean scores of its experiments")                                       \
    X("get", 1, 2, 0, cmd_get, "KIND [NAME]", "list resources")                                  \
    X("describe", 2, 2, 0, cmd_describe, "KIND NAME", "show one resource in full")               \
    X("delete", 2, 2, 0, cmd_delete, "KIND NAME", "delete a resource")                           \
    X("team create", 1, 1, TEAM_OPTS, cmd_team_create,                                           \
      "NAME [--org O] [--budget 500usd/month [--tz Europe/Paris]] [--rpm N] [--tpm N]",          \
      "make a team, with a hard budget and a rate limit if you like")                            \
    X("key create", 0, 0, KEY_OPTS, cmd_key_create,                                              \
      "--team T [--name N] [--user U] [--models a,b] [--expires 90d] [--can read,prompts] "      \
      "[--hash SHA256]",                                                                         \
      "make a key; its secret is shown once. --hash: clients have it already")                   \
    X("key list", 0, 0, 0, cmd_key_list, "", "list keys, without secrets")                       \
    X("key status", 1, 1, 0, cmd_key_status, "NAME",                                             \
      "when its last batch of spans came, and what was wrong with one")                          \
    X("key rotate", 1, 1, OPT_BIT(OVERLAP), cmd_key_rotate, "NAME [--overlap 24h]",              \
      "make a new secret; the old one stays valid for the overlap")                              \
    X("key revoke", 1, 1, 0, cmd_key_revoke, "NAME", "end a key now")                            \
    X("prices import", 1, 1, 0, cmd_prices_import, "FILE",                                       \
      "take newer prices: LiteLLM's model_prices_and_context_window.json, or genai-prices'")     \
    X("provider add", 1, 1, PROVIDER_OPTS, cmd_provider_add,                                     \
      "NAME [--vendor V] [--url URL] [--dialect D] [--key-env A,B|--key-file F|--identity aws]", \
      "ask a vendor, or any server, from now on; the name of a vendor says where it is")         \
    X("provider test", 1, 2, 0, cmd_provider_test, "NAME [MODEL]",                               \
      "does it answer, does it take each credential, has it the model? Costs nothing")           \
    X("provider status", 0, 0, 0, cmd_provider_status, "",                                       \
      "the credentials of providers: which are refused, when tokens end")                        \
    X("provider vendors", 0, 0, COMMAND_LOCAL, cmd_provider_vendors, "",                         \
      "vendors that are known by name")                                                          \
    X("budget status", 0, 1, OPT_BIT(WATCH), cmd_budget_status, "[NAME] [--watch]",              \
      "limit, spent, held and left; how fast, and until when")                                   \
    X("health", 0, 0, 0, cmd_health, "", "how every provider and model answers")                 \
    X("top", 0, 0, 0, cmd_top, "", "nodes, teams and providers as they are now")                 \
    X("cache purge", 0, 1, 0, cmd_cache_purge, "[ROUTE]",                                        \
      "answers so far are not given again, on any node; of one route, or of all")                \
    X("prompt label", 1, 3, 0, cmd_prompt_label, "NAME [LABEL=VERSION]...",                      \
      "show which versions its labels mean, or move them; LABEL= takes one away")                \
    X("route explain", 1, 1, ROUTE_OPTS, cmd_route_explain,                                      \
      "NAME [--team T] [--key K] [--user U] [--tag a=b,c=d] [--prompt TOKENS] [--model M]",      \
      "whom a route would ask, in which order, and why not the others")                          \
    X("drill", 2, 4, 0, cmd_drill,                                                               \
      "provider=NAME fault=500|slow|unreachable|none [percent=50] for=60s",                      \
      "rehearse a fault of a provider; it ends by itself")                                       \
    X("limit status", 0, 1, 0, cmd_limit_status, "[NAME]",                                       \
      "what each node holds of rate limits, and what is free")                                   \
    X("budget resolve", 0, 1, RESOLVE_OPTS, cmd_budget_resolve,                                  \
      "[NAME] [--node N --i-know] [--actual 1.5usd] --reason R [--key K]",                       \
      "say what was really spent of what is unconfirmed, or presumed of a node that is gone")    \
    X("budget adjust", 2, 2, OPT_BIT(REASON) | OPT_BIT(KEY), cmd_budget_adjust,                  \
      "NAME +50usd|-50usd --reason R [--key K]",                                                 \
      "give back what was spent in this window, or charge it")                                   \
    X("budget override", 1, 2, OPT_BIT(UNTIL) | OPT_BIT(REASON) | OPT_BIT(KEY) | OPT_BIT(CLEAR), \
      cmd_budget_override, "NAME LIMIT --until 2h --reason R | NAME --clear --reason R",         \
      "another limit until a time, or no longer")                                                \
    X("audit verify", 0, 1, 0, cmd_audit_verify, "[NO:HASH]",                                    \
      "is the audit log whole? And does it hold the record that an earlier run said?")           \
    X("audit", 0, 0, 0, cmd_audit, "", "who changed what, when; before and after")               \
    X("token create", 1, 1, OPT_BIT(ROLE) | OPT_BIT(TEAM) | OPT_BIT(EXPIRES), cmd_token_create,  \
      "NAME [--role admin|operator|read] [--team T] [--expires 90d]",                            \
      "make an admin token with a name; it is shown once")                                       \
    X("token list", 0, 0, 0, cmd_token_list, "", "list admin tokens, without secrets")           \
    X("token delete", 1, 1, 0, cmd_token_delete, "NAME|EMAIL",                                   \
      "end an admin token, or a person's logins, now")                                           \
    X("requests export", 0, 0, REQUESTS_OPTS & ~OPT_BIT(FOLLOW), cmd_requests_export,            \
      "[--filter team=T,content=1] [--since 7d] [--until T] [-o csv]",                           \
      "print all records that match, as NDJSON or CSV")                                          \
    X("requests", 0, 1, REQUESTS_OPTS, cmd_requests,                                             \
      "[tail] [--filter team=T,errors=1] [--since 1h] [--until T] [--follow]",                   \
      "what became of requests, the newest first; explain ID tells more of one")                 \
    X("events", 0, 0, OPT_BIT(FOLLOW) | OPT_BIT(SINCE), cmd_events, "[--since ID] [--follow]",   \
      "alerts, soft budgets passed, overruns; and what comes")                                   \
    X("usage", 0, 0, USAGE_OPTS, cmd_usage,                                                      \
      "[--by team,model] [--filter team=T,tag.K=V] [--since 7d] [--until T] [-o csv]",           \
      "requests, tokens and cost by org, team, key, user, model, provider, tag.K, node, hour, "  \
      "day")                                                                                     \
    X("explain", 1, 1, COMMAND_LOCAL, cmd_explain, "KIND[.FIELD]|REQUEST-ID",                    \
      "say what a field means, or what happened to a request, and why")                          \
    X("schema", 0, 1, COMMAND_LOCAL, cmd_schema, "[cluster|node]",                               \
      "print a JSON Schema of cluster files, or of a node's configuration, for editors")         \
    X("completion", 1, 1, COMMAND_LOCAL, cmd_completion, "bash|zsh|fish",                        \
      "print what makes the shell complete commands, fields and names")                          \
    X("cluster status", 0, 0, 0, cmd_cluster_status, "", "leader and members")                   \
    X("cluster key", 0, 0, 0, cmd_cluster_key, "",                                               \
      "print the public key for which another cluster may export its secrets")                   \
    X("cluster add", 1, 1, OPT_BIT(ROLE), cmd_cluster_add, "NAME [--role auto|voter|standby]",   \
      "let a node join, also one that was removed")                                              \
    X("cluster promote", 1, 1, 0, cmd_cluster_promote, "NAME", "make a member a voter")          \
    X("cluster demote", 1, 1, 0, cmd_cluster_demote, "NAME", "make a voter a standby")           \
    X("cluster remove", 1, 1, 0, cmd_cluster_remove, "NAME",                                     \
      "take a member out; if it runs, it gives back its credit and stops")                       \
    X("cluster replace", 2, 2, 0, cmd_cluster_replace, "OLD NEW",                                \
      "let NEW join as a voter, wait for it, and remove OLD")                                    \
    X("cluster transfer", 0, 1, 0, cmd_cluster_transfer, "[NAME]", "hand over leadership")       \
    X("snapshot save", 1, 1, 0, cmd_snapshot_save, "FILE", "save the state of the cluster")      \
    X("snapshot restore", 1, 1, OPT_BIT(CONFIG), cmd_snapshot_restore, "FILE --config FILE",     \
      "begin a new cluster from a saved state, on a node that is stopped and empty")             \
    X("cluster recover", 0, 0, OPT_BIT(CONFIG) | OPT_BIT(I_KNOW), cmd_cluster_recover,           \
      "--config FILE [--i-know]",                                                                \
      "the majority is lost: begin a new cluster from this stopped node's disk")                 \
    X("version", 0, 0, 0, NULL, "", "print the version")                                         \
    X("help", 0, 2, 0, NULL, "", "print this")

const struct command command_all[] = {
#define X(words, min, max, options, run, usage, what) {words, min, max, options, run, usage, what},
    COMMANDS(X)
#undef X
};
const size_t command_count = ARRAY_LEN(command_all);
