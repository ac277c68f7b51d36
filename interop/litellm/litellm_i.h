/* Internal declarations of the LiteLLM converter. */
#ifndef INTEROP_LITELLM_LITELLM_I_H_
#define INTEROP_LITELLM_LITELLM_I_H_

#include "base/arena.h"
#include "base/json.h"
#include "base/spec/spec.h"
#include "base/strmap.h"
#include "interop/litellm/object.h"

#define LITELLM_BYTES_MAX (1024u << 20) /* The largest tables, resources and report. */
/* Returns formatted text in the converter's arena. */
#define LITELLM_FORMAT(l, ...) slice_str(arena_printf(&(l)->arena, __VA_ARGS__))
#define LITELLM_SAVED          "from_model_info" /* Marks the litellm_params of a saved model. */
#define LITELLM_SAVE_MODELS    "save the response of GET /model/info, and pass it with --model-info"
#define LITELLM_HOOKS          "see docs/guides/migrating.md#replace-python-hooks"

enum litellm_section {
    LITELLM_WIDER,
    LITELLM_NARROWER,
    LITELLM_NOTE,
    LITELLM_DIFFERENT, /* A request's destination, data policy or cost may change. */
    LITELLM_SECTIONS_N_
};

/* A provider that was created for one combination of URL and credential. */
struct litellm_provider {
    struct litellm_provider *next;
    struct slice name;   /* Empty if it could not be created. */
    const char *vendor;  /* A name in vendor.def, or "" for a self-hosted server. */
    const char *biller;  /* The vendor whose listed prices apply at its URL, or "". */
    struct slice theirs; /* LiteLLM's name for the vendor. */
    const struct provider_params *unwritten; /* Its settings, until its resource is written. */
    bool is_private;                         /* Its URL is not on the public internet. */
    bool has_responses;                      /* One of its deployments uses the Responses API. */
    bool has_pattern, has_terms; /* Those of its deployments. A provider never has both. */
    bool takes_extra_body;       /* LiteLLM merges extra_body into requests of the same form. */
};

struct deployment {
    struct deployment *next; /* The next one with this name. */
    struct deployment *next_wildcard;
    struct slice name;                 /* The model_name, which clients request. */
    struct litellm_provider *provider; /* NULL if the deployment was skipped. */
    struct slice model;                /* The model's name at the provider. */
    struct slice stands_for;           /* The model behind a Bedrock inference profile, or "". */
    yyjson_val *item, *params, *info;
    bool uses_responses; /* LiteLLM calls it through the Responses API. */
    uint64_t terms;      /* A digest of its own prices and limits, or 0. Each limit has another. */
};

/* The route that is being written. */
struct litellm_plan {
    bool has_fallbacks;
    const struct deployment *of[ROUTE_PLAN_MAX]; /* Its targets and fallbacks so far. */
    size_t n;
};

/* What priority_reservation and its settings have become. */
struct litellm_priorities {
    struct {
        struct slice name;
        int percent;
    } of[SHARES_MAX];
    size_t n;
    int default_percent, unlent;
};

struct litellm {
    const struct litellm_source *from;
    struct arena arena;
    yyjson_val *config;
    uint8_t *marks; /* Records for each value of `config` whether it was imported. */
    struct deployment *deployments, *wildcards;
    size_t n_deployments;
    struct slice model_name; /* That of the deployment whose provider is being read. */
    struct litellm_plan plan;
    yyjson_val *tables; /* Maps table names to rows of strings. NULL without a dump. */
    struct strmap rows[LITELLM_TABLES_N_]; /* Each table's rows by their ids. */
    struct strmap parsed;                  /* Maps the text of a column to its document. */
    struct strmap lists;                   /* Maps an array literal to its value in one of those. */
    struct strmap names;                   /* Maps "KIND/ID" to the name that it has got. */
    struct strmap id_counts, name_counts;  /* How often each has been asked for. */
    struct strmap noted;
    struct strmap tiers;       /* Maps a budget_id to its LITELLM_CUSTOMERS, which may be "". */
    struct strmap groups;      /* Maps a model_name to its first deployment. */
    struct strmap plain_names; /* Maps a sanitized model_name to its original, or "" for several. */
    struct strmap target_names; /* The aliases of targets. */
    struct strmap served_index; /* See litellm_served_by(). */
    struct litellm_provider *providers;
    struct slice *public_tools; /* The MCP servers that all keys may use. */
    size_t n_public_tools;
    struct litellm_priorities priorities;
    struct jsonw out;
    struct { /* The resource that is being written. */
        enum kind kind;
        struct slice name;
        struct jsonw before;    /* The state of `out` before the resource, for rolling back. */
        size_t from, spec_from; /* The offsets at which the resource and its spec begin. */
    } open;
    struct litellm_result *result;
    struct strmap findings[LITELLM_SECTIONS_N_];
    struct strmap accounts; /* Those of the result, by litellm_account_id(). */
    struct litellm_account **last_account;
    struct litellm_difference **last_difference;
    struct litellm_served *served;
    struct slice zone;  /* The time zone of budgets, or "". */
    bool is_one_object; /* There is neither a configuration nor a dump. */
    bool user_budgets_cover_teams;
};

/* --- unused.c: a value of the configuration is reported unless it was taken --- */

void litellm_begin_marks(struct litellm *l);
/* Like litellm_at(), for a setting that Quorate has. Its members are reported one by one. */
yyjson_val *litellm_look(struct litellm *l, yyjson_val *obj, const char *path);
/* Marks @v as imported, with everything in it, and returns it. It accepts NULL. */
yyjson_val *litellm_take(struct litellm *l, yyjson_val *v);
bool litellm_is_taken(struct litellm *l, yyjson_val *v);
/* Returns a string or number as text, with "os.environ/X" resolved. */
struct slice litellm_value(struct litellm *l, yyjson_val *v);
/* These take a value only if it has the expected form. Otherwise they return "", false or NULL. */
struct slice litellm_take_text(struct litellm *l, yyjson_val *obj, const char *path);
bool litellm_take_flag(struct litellm *l, yyjson_val *v);
bool litellm_take_count(struct litellm *l, yyjson_val *v, uint64_t max, uint64_t *ret);
const char *litellm_take_seconds(struct litellm *l, yyjson_val *v); /* Returns a duration. */
void litellm_note_unused(struct litellm *l);

/* Adds a note for the user. */
void litellm_note(struct litellm *l, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* These add a finding to the report's first two sections: something that LiteLLM refused is now
 * allowed, or the reverse. The former stops an import. */
void litellm_wider(struct litellm *l, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void litellm_narrower(struct litellm *l, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* Adds a finding about the object @name, which is a @what such as "key". It borrows both. */
void litellm_report(struct litellm *l, enum litellm_section section, const char *what,
                    struct slice name, const char *text);
/* Adds a finding about the setting at @path. @owner is the model_name or guardrail that has it, or
 * "". One that stops an import also becomes a difference of the result. */
void litellm_report_setting(struct litellm *l, enum litellm_section section, const char *path,
                            struct slice owner, const char *text);
#define litellm_differs(l, path, owner, ...)                  \
    litellm_report_setting(l, LITELLM_DIFFERENT, path, owner, \
                           arena_printf(&(l)->arena, __VA_ARGS__))
void litellm_write_report(struct litellm *l);
/* Counts one more @what, and returns the total. */
size_t litellm_count(struct litellm *l, struct strmap *counts, struct slice what);
/* Returns true only for the first call with @what, so that a note is not repeated. */
bool litellm_first_time(struct litellm *l, struct slice what);

/* Resolves "os.environ/X" from the configuration's `environment_variables` or from the environment.
 * Any other @text is returned unchanged. For a variable that the configuration does not define,
 * @ret_name is set to its name; if it is unset, the result is "". */
struct slice litellm_resolve(struct litellm *l, struct slice text, struct slice *ret_name);

/* Turns @wanted into a valid name that no other resource of @kind has. */
struct slice litellm_name(struct litellm *l, enum kind kind, struct slice wanted);
/* The same for the object with @id, which keeps the name that an earlier import gave it. */
struct slice litellm_name_for(struct litellm *l, enum kind kind, struct slice wanted,
                              struct slice id);
/* Returns the name that @id has got, or "". */
struct slice litellm_name_of(struct litellm *l, enum kind kind, struct slice id);
/* Begins a resource, and returns the writer positioned inside its spec. */
struct jsonw *litellm_open(struct litellm *l, enum kind kind, struct slice name);
/* Ends the resource and validates it. An invalid one gets a note. If nothing can refer to it, it is
 * also dropped, and the result is false. */
bool litellm_close(struct litellm *l);
/* Withdraws the resource that is being written. */
void litellm_discard(struct litellm *l);

struct litellm_match { /* The `match` of a budget or limit. Later entries may be empty. */
    struct {
        const char *key;
        struct slice value;
    } of[3];
};
/* The budget and rate limits of a LiteLLM object. Unset values are "". */
struct litellm_limits {
    struct slice max_budget, duration, spent;
    struct slice rollover_max, credit; /* Only users and members have these. */
    struct slice rpm, tpm, parallel;
    int64_t resets_ms;
    yyjson_val *model_budgets, *model_rpm, *model_tpm; /* Objects with a member for each model. */
    struct slice id;                                   /* The rules' LITELLM_ID. */
    bool is_for_each_user;
};
/* Parses a number as LiteLLM does, including 1_000_000, 600.0 and environment variables. */
bool litellm_rate(struct litellm *l, struct slice text, uint64_t *ret);
/* Writes a budget and a limit for the values that are set. Their names begin with @owner. Returns
 * the name of the budget, or "". */
struct slice litellm_add_limits(struct litellm *l, struct slice owner,
                                const struct litellm_match *m, const struct litellm_limits *b);

/* Sets the provider of @d, creating it if needed, and the name that @model ("openai/gpt-4o") has
 * there. If that fails, the provider stays NULL, and a note says why. */
void litellm_find_provider(struct litellm *l, struct slice model, struct deployment *d);
/* Writes the resource of @p, unless it is NULL or has been written. */
void litellm_provider_write(struct litellm *l, struct litellm_provider *p);
/* Returns the vendor of a model that LiteLLM recognizes without a vendor prefix, or "". */
struct slice litellm_guess_vendor(struct slice model);

/* Writes a provider's `api_key`, unless @key is empty. It may be "os.environ/X". */
void litellm_put_key(struct litellm *l, struct jsonw *w, struct slice key);
/* Returns @key, which was built around the setting @part. If that would print a variable's value,
 * it returns a reference to another variable instead, and a note says to set that to @form. */
struct slice litellm_combined_key(struct litellm *l, struct slice key, struct slice part,
                                  const char *form);
/* Resolves @text for a URL or header named @field, which nodes store in the clear. Returns "", with
 * a finding, if a variable's value may be a secret. */
struct slice litellm_public(struct litellm *l, struct slice field, struct slice text);

/* Iterates over the imported deployments of a model_name. */
#define LITELLM_EACH_DEPLOYMENT(d, l, model_name)                                      \
    for (const struct deployment *d = strmap_get(&(l)->groups, model_name); d != NULL; \
         d = d->next)                                                                  \
        if (d->provider != NULL)
/* Looks at a member of a deployment's litellm_params, or else of its model_info. */
yyjson_val *litellm_param(struct litellm *l, const struct deployment *d, const char *key);
/* Looks at a member of router_settings, or else of litellm_settings. */
yyjson_val *litellm_setting(struct litellm *l, const char *key);

/* Replaces the JSON text @config with one that also has the deployments of a saved /model/info. */
int litellm_with_saved_models(struct litellm *l, struct slice *config, struct errmsg *err);
void litellm_report_unsaved_models(struct litellm *l);
/* These write a team's logging and retention, and a key's `user_header`. */
void litellm_put_records(struct litellm *l, struct jsonw *w);
void litellm_put_user_header(struct litellm *l, struct jsonw *w);
/* Writes a route's annotation with the model_info of the deployments of @name. */
void litellm_put_model_info(struct litellm *l, struct slice name);
void litellm_models(struct litellm *l);
void litellm_prices(struct litellm *l);
/* Finds the built-in price of the model or base_model of @d. */
bool litellm_listed_price(struct litellm *l, const struct deployment *d, struct spec_model *ret);
void litellm_hooks(struct litellm *l);
bool litellm_is_private(struct slice url);
/* Whether @d, whose `model` resource would be @name, is on a server that charges nothing. */
bool litellm_is_own_model(struct litellm *l, const struct deployment *d, struct slice name);
/* Must follow the reading of the deployments. */
void litellm_index_names(struct litellm *l);
/* These write the other names of the open route, and of its open target. */
void litellm_put_listed_name(struct litellm *l, struct slice name, bool is_hidden);
void litellm_put_target_names(struct litellm *l, const struct deployment *d);
/* Returns the longest wildcard model_name that matches @name, or "". */
struct slice litellm_pattern_for(struct litellm *l, struct slice name);
/* Reports the deployments that a hard budget would refuse, given the converted @resources. */
void litellm_report_refused(struct litellm *l, yyjson_val *resources);
/* Writes the `set` of the target for @d. */
void litellm_put_extra_body(struct litellm *l, const struct deployment *d);
/* Reads priority_reservation, after the deployments and before any provider is written. */
void litellm_priorities(struct litellm *l);
bool litellm_is_priority(const struct litellm *l, struct slice name);
/* Writes a provider's `shares`, if there are priorities. */
void litellm_put_shares(struct litellm *l, struct jsonw *w);
/* Writes a provider's `discount_percent`, if the vendor that LiteLLM calls @theirs has one. */
void litellm_put_discount(struct litellm *l, struct jsonw *w, struct slice theirs);
/* Writes a rate card for @team, if there is a global margin. */
void litellm_add_card(struct litellm *l, struct slice team);
/* Writes the settings of the route for @name, with at least @retries_needed retries. */
void litellm_rules(struct litellm *l, struct slice name, size_t retries_needed);
void litellm_guardrails(struct litellm *l);
void litellm_mcp_servers(struct litellm *l);
/* Writes the `tools` of a team, if some MCP server is for all keys. */
void litellm_put_tools(struct litellm *l, struct jsonw *w);
void litellm_people(struct litellm *l);
void litellm_budgets(struct litellm *l);
/* Returns the name of the route for a model_name of model_list. */
struct slice litellm_route_name(struct litellm *l, struct slice model);

#endif /* INTEROP_LITELLM_LITELLM_I_H_ */
