/* The command line: words in order, options anywhere. Which options a command takes is checked
 * against the table of command.h with command_check(). */
#ifndef CLIENT_ARGS_H_
#define CLIENT_ARGS_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"

#define ARGS_WORDS_MAX      35
#define ARGS_FIELDS_MAX     64
#define ARGS_ENDPOINTS_MAX  16
#define ARGS_CONDITIONS_MAX 3
#define ARGS_ACCEPTED_MAX   256

/* id, name on the command line, takes a value */
#define ARGS_OPTIONS(X)                          \
    X(ENDPOINT, "--endpoint", true)              \
    X(TOKEN_FILE, "--token-file", true)          \
    X(CACERT, "--cacert", true)                  \
    X(PROXY, "--proxy", true)                    \
    X(OUTPUT, "-o", true)                        \
    X(HELP, "--help", false)                     \
    X(FILE, "-f", true)                          \
    X(EXIT_CODE, "--exit-code", false)           \
    X(ORG, "--org", true)                        \
    X(BUDGET, "--budget", true)                  \
    X(TEAM, "--team", true)                      \
    X(NAME, "--name", true)                      \
    X(USER, "--user", true)                      \
    X(TOOLS, "--tools", true)                    \
    X(MODELS, "--models", true)                  \
    X(EXPIRES, "--expires", true)                \
    X(OVERLAP, "--overlap", true)                \
    X(NODE, "--node", true)                      \
    X(I_KNOW, "--i-know", false)                 \
    X(FORCE, "--force", false)                   \
    X(WATCH, "--watch", false)                   \
    X(REASON, "--reason", true)                  \
    X(KEY, "--key", true)                        \
    X(CLEAR, "--clear", false)                   \
    X(FOLLOW, "--follow", false)                 \
    X(NO_SPANS, "--no-spans", false)             \
    X(PROTECTIONS, "--protections", false)       \
    X(CUSTOMER, "--customer", true)              \
    X(WITH_COST, "--with-cost", false)           \
    X(ID, "--id", true)                          \
    X(ACTUAL, "--actual", true)                  \
    X(DOUBT, "--doubt", false)                   \
    X(LOST, "--lost", false)                     \
    X(SPENT, "--spent", true)                    \
    X(BY, "--by", true)                          \
    X(FILTER, "--filter", true)                  \
    X(SINCE, "--since", true)                    \
    X(UNTIL, "--until", true)                    \
    X(RPM, "--rpm", true)                        \
    X(TPM, "--tpm", true)                        \
    X(MAX_OUTPUT, "--max-output-tokens", true)   \
    X(SORT, "--sort", true)                      \
    X(LIMIT, "--limit", true)                    \
    X(MEASURE, "--measure", true)                \
    X(TZ, "--tz", true)                          \
    X(ROLE, "--role", true)                      \
    X(HASH, "--hash", true)                      \
    X(SECRETS, "--with-secrets", true)           \
    X(MODEL, "--model", true)                    \
    X(TAG, "--tag", true)                        \
    X(QUALITY, "--quality", false)               \
    X(PROMPT, "--prompt", true)                  \
    X(VENDOR, "--vendor", true)                  \
    X(MONTH, "--month", true)                    \
    X(PROJECT, "--project", true)                \
    X(SERVICE, "--service", true)                \
    X(ALIAS, "--alias", true)                    \
    X(DECIMAL, "--decimal", true)                \
    X(TOTAL, "--total", true)                    \
    X(CURRENCY, "--currency", true)              \
    X(RATE, "--rate", true)                      \
    X(LINES, "--lines", true)                    \
    X(ASSIGN, "--assign", true)                  \
    X(DATES, "--dates", true)                    \
    X(CLOSE, "--close", false)                   \
    X(INVOICE, "--invoice", true)                \
    X(REPLACE, "--replace", false)               \
    X(URL, "--url", true)                        \
    X(DIALECT, "--dialect", true)                \
    X(KEY_ENV, "--key-env", true)                \
    X(KEY_FILE, "--key-file", true)              \
    X(IDENTITY, "--identity", true)              \
    X(CONFIG, "--config", true)                  \
    X(EVALUATOR, "--evaluator", true)            \
    X(INPUT, "--input", true)                    \
    X(EXPECTED, "--expected", true)              \
    X(CAN, "--can", true)                        \
    X(TELEMETRY, "--telemetry", false)           \
    X(CLAMP, "--clamp", false)                   \
    X(NO_CLAMP, "--no-clamp", false)             \
    X(EACH, "--each", true)                      \
    X(STEP, "--self-approve", true)              \
    X(STEPS_MAX, "--self-approve-max", true)     \
    X(ALLOWANCE, "--allowance", true)            \
    X(RECORD_CONTENT, "--record-content", false) \
    X(DRY_RUN, "--dry-run", false)               \
    X(ALL, "--all", false)                       \
    X(USER_OAUTH, "--user-oauth", false)         \
    X(WRITE, "--write", false)                   \
    X(PRICE, "--price", true)                    \
    X(AS_VENDOR, "--as-vendor", false)           \
    X(HOSTED_TOOLS, "--hosted-tools", true)      \
    X(PRUNE, "--prune", false)                   \
    X(OWNER, "--owner", true)                    \
    X(SECRETS_TO, "--secrets-to", true)          \
    X(FULL, "--full", false)                     \
    X(SAVE, "--save", true)                      \
    X(REPLAY, "--replay", true)                  \
    X(NO_PREVIEW, "--no-preview", false)         \
    X(COUNT_SPENT, "--count-spent", false)       \
    X(FAIL_ON, "--fail-on", true)                \
    X(APPLY, "--apply", false)                   \
    X(ALLOW_WIDER, "--allow-wider", false)       \
    X(ACCEPT, "--accept", true)                  \
    X(MODEL_INFO, "--model-info", true)          \
    X(DB, "--db", true)

enum args_option {
#define X(id, name, takes_value) OPT_##id,
    ARGS_OPTIONS(X)
#undef X
        OPT_COUNT_
};

enum output {
    OUTPUT_TABLE,
    OUTPUT_JSON,
    OUTPUT_YAML,
    OUTPUT_CSV, /* Of usage. */
};

/* A flag that names a field of a resource or a report, rather than an option. */
struct args_field {
    struct slice name; /* Without its dashes. */
    const char *value; /* NULL for a switch. */
};

/* Borrows argv; only the endpoints of the environment are copied. */
struct args {
    const char *words[ARGS_WORDS_MAX]; /* "key", "create" */
    unsigned n_words;
    char **program;                /* What follows "run" and its options: an argv, or NULL. */
    const char *value[OPT_COUNT_]; /* NULL: not given; "" for an option without value. */
    struct args_field fields[ARGS_FIELDS_MAX];
    unsigned n_fields;
    struct buf filter; /* Holds the value of --filter, once fields have been added to it. */
    const char *endpoints[ARGS_ENDPOINTS_MAX];
    unsigned n_endpoints;
    const char *conditions[ARGS_CONDITIONS_MAX]; /* Each --fail-on. */
    unsigned n_conditions;
    const char *accepted[ARGS_ACCEPTED_MAX]; /* Each --accept. */
    unsigned n_accepted;
    enum output output;
    bool is_markdown;         /* A variant of OUTPUT_TABLE. */
    const char *unknown_flag; /* Set when args_init() fails because of it. */
    char *env_endpoints;      /* Owned: the cut copy of QUORATE_ENDPOINT. */
};

enum args_meaning { ARGS_OPTION, ARGS_FIELD, ARGS_SWITCH };
/* Decides what the flag @name is, and may change *@option, which is OPT_COUNT_ if it is unknown. */
typedef enum args_meaning (*args_classify_cb)(void *arg, struct slice name,
                                              enum args_option *option);

/* Q_EINVAL with a sentence when an option is unknown, repeated or lacks its value. */
int args_init(struct args *a, int argc, char **argv, void *arg, args_classify_cb classify,
              struct errmsg *err);
void args_deinit(struct args *a);
/* Fills what was not given from the environment. */
int args_env(struct args *a, struct errmsg *err);
const char *args_option_name(enum args_option o);
bool args_option_takes_value(enum args_option o);
/* "--team=x" and "--team" alike; *ret_value is the text after '=' or NULL. OPT_COUNT_: unknown. */
enum args_option args_find(const char *text, const char **ret_value);

#endif /* CLIENT_ARGS_H_ */
