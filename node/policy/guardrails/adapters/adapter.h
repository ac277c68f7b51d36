/* The protocols of external checks. An adapter says what a service can read and how much of it,
 * writes the request for one part of a document, and reads the verdict. node/policy/review makes
 * the calls. Does no I/O; fuzzed. */
#ifndef NODE_POLICY_GUARDRAILS_ADAPTERS_ADAPTER_H_
#define NODE_POLICY_GUARDRAILS_ADAPTERS_ADAPTER_H_

#include "base/spec/spec.h"
#include "node/policy/guardrails/adapters/content.h"

/* The request metadata that is sent along with the texts. */
struct adapter_metadata {
    struct slice id, key, org, team, user, session, provider, model;
    const struct spec_kv *tags;
    size_t n_tags;
    bool stream;
};

/* What one call to a service is about. */
struct adapter_part {
    const struct spec_check *check;
    const struct adapter_metadata *facts;
    const struct content *all;
    const struct content_item *items;
    size_t n;
    struct slice text; /* The texts and calls among @items, joined. */
    size_t *starts;    /* Where each item starts in @text. */
    bool joins_late;   /* @text is only allocated, until adapter_join() is called. */
};

/* Something that a service has found or changed in a text of the document. */
struct adapter_span {
    struct adapter_span *next;
    size_t index; /* In content.texts; SIZE_MAX if it was found in a copy, such as a call. */
    size_t from, to;
    struct slice value;
    const char *what;
    struct slice with; /* The service's replacement. With a NULL pointer, it gets a placeholder. */
};

enum [[nodiscard]] adapter_outcome {
    ADAPTER_ERROR, /* The response is unusable. */
    ADAPTER_PASS,
    ADAPTER_FOUND,  /* The check's action decides what happens to the spans. */
    ADAPTER_MODIFY, /* The service accepts the document with the spans replaced. */
    ADAPTER_BLOCK
};
struct adapter_verdict {
    struct arena *arena; /* Holds its strings and spans. */
    enum adapter_outcome outcome;
    const char *what; /* The reason for a block. */
    struct adapter_span *spans;
    size_t n_spans;
    const struct spec_kv *tags; /* From an adapter with ADAPTER_ROUTES. */
    size_t n_tags;
};

enum {
    ADAPTER_MIXES = 1,    /* Images go in the same call as texts; otherwise each has its own. */
    ADAPTER_WHOLE = 2,    /* It gets the whole document, so it gets all texts or none. */
    ADAPTER_BY_ROLE = 4,  /* A call holds the texts of one role. */
    ADAPTER_EACH = 8,     /* It returns its text rewritten, so a call holds only one. */
    ADAPTER_LISTS = 16,   /* It takes a list, so @bytes_max limits each text, not their sum. */
    ADAPTER_PROSE = 32,   /* It reads only messages. */
    ADAPTER_EDITS = 64,   /* It can redact, so it needs the texts inside calls too. */
    ADAPTER_INLINE = 128, /* It reads only images whose data is in the request. */
    ADAPTER_ROUTES = 256, /* It returns tags for routing, so every request to a model needs it. */
    ADAPTER_CALLER = 512, /* It is sent the caller, so its verdict may be about their access. */
};
struct adapter {
    unsigned reads; /* CONTENT_... */
    unsigned flags;
    unsigned roles;         /* Whose texts it reads unless the guardrail says; 0 is everyone's. */
    size_t bytes_max;       /* Of the text of one call; 0 if there is no limit. */
    const char *endpoint;   /* The gateway's own path for a model; NULL for a service. */
    const char *key_header; /* Where an API key goes, if not where the provider puts it. */
    const char *unusable;   /* What is wrong with a response that it cannot read; may be NULL. */
    /* Returns the path and query below @base, which has no trailing slash. NULL means @base. */
    const char *(*target)(const struct adapter_part *p, struct slice base, struct arena *a);
    /* Writes the members of the request. */
    void (*write)(const struct adapter_part *p, struct jsonw *w);
    void (*read)(const struct adapter_part *p, yyjson_val *root, struct adapter_verdict *v);
};

const struct adapter *adapter_of(const struct spec_check *check);
struct slice adapter_target(const struct adapter_part *p, struct slice base, struct arena *a);
void adapter_write(const struct adapter_part *p, struct buf *out);
/* Parses the body of a successful response. */
struct adapter_verdict adapter_read(const struct adapter_part *p, struct slice response,
                                    struct arena *a);

/* --- parts.c --- */

#define ADAPTER_PARTS_MAX 1024 /* Calls for one check of one document. */

/* Whether the service of @check can read @item. */
bool adapter_can_read(const struct spec_check *check, const struct content_item *item);
/* Divides the items of @whole into calls that the service accepts. Long texts are split with an
 * overlap. Returns NULL if there would be too many. */
struct adapter_part *adapter_split(const struct adapter_part *whole, struct arena *a,
                                   size_t *ret_n);
/* Writes p->text. Thread: any. */
void adapter_join(const struct adapter_part *p);

#endif /* NODE_POLICY_GUARDRAILS_ADAPTERS_ADAPTER_H_ */
