/* Runs the external checks of a request or a response: services, and models behind the gateway.
 *
 * All checks run at once, each with its own timeout. The first one to refuse ends the others. What
 * has passed a check is not sent to it again in the next turns of a conversation. A service's
 * verdict holds only for the same caller, and for a while. Thread: worker. */
#ifndef NODE_POLICY_REVIEW_REVIEW_H_
#define NODE_POLICY_REVIEW_REVIEW_H_

#include "node/gov/view/coverage.h"
#include "node/gov/view/view.h"
#include "node/http/client/fetch.h"
#include "node/http/server/subrequest.h"
#include "node/policy/guardrails/adapters/adapter.h"
#include "node/policy/guardrails/text.h"

/* Which of the external checks run. */
enum review_scope { REVIEW_ALL, REVIEW_SERVICES, REVIEW_MODELS };

/* A document that has been read. That is most of the work on a large one. */
struct review_document {
    bool is_valid;
    struct content content;
    /* For each message of a request, how often a check has not passed one of its items. The review
     * counts from review_start() on. */
    uint32_t *n_open;
    size_t n_messages;
};

/* @tree is @doc if that is parsed already, and receives the edits too. It and @clean may be NULL.
 * @definitions is from guard_text_checks_definitions(). Thread: any. */
void review_read(enum doc_kind kind, struct slice doc, struct body_tree *tree, bool definitions,
                 const struct clean_cache *clean, struct arena *a, struct review_document *ret);

/* Everything in it must outlive the review. */
struct review_query {
    struct loop *loop;
    struct upstream *upstream;
    const struct view *view;
    const struct spec_labels *required; /* Of every provider that gets the text, or NULL. */
    struct guard_context *guard;        /* Its arena holds the review's strings. */
    struct arena *texts;                /* For copies of texts, until the review has ended. */
    enum review_scope scope;
    enum doc_kind kind;
    struct slice doc;
    const struct review_document *read; /* NULL unless the caller has read @doc already. */
    /* If it is set, the caller uses the functions for large documents, below. It asks the owner to
     * read a response of more than @read_bytes_max, one at a time. */
    void (*read_later)(void *owner);
    size_t read_bytes_max;
    struct adapter_metadata facts;
    uint64_t caller; /* A keyed hash. Only its own texts count as having passed a service. */
    /* Calls a model for @guardrail. Returns NULL if there is no key to charge. */
    struct subrequest *(*ask)(void *arg, struct slice guardrail, struct slice path,
                              struct slice body, subrequest_cb cb, void *cb_owner);
    /* Reports that @guardrail lets something pass unchecked. It may be NULL. */
    void (*skipped)(void *arg, struct slice guardrail, enum coverage_reason why);
    void *ask_arg;             /* For both. */
    void (*done)(void *owner); /* Called once, never from inside review_start(). */
    void *owner;
};

enum [[nodiscard]] review_verdict {
    REVIEW_ALLOWED,
    REVIEW_REWRITTEN,
    REVIEW_REFUSED,
    REVIEW_FAILED
};

/* Returns NULL if there is nothing to send. If that is because a check which may refuse cannot be
 * made, q->guard->blocked_by is set. */
struct review *review_start(const struct review_query *q);
/* Ends all calls. @r may be NULL. */
void review_cancel(struct review *r);
/* After done(): returns the verdict. A rewritten document goes to @out, and a sentence
 * for each check without a verdict to @notes. Findings are added to the guard context, whose
 * blocked_by is set unless the document may pass. */
enum review_verdict review_end(struct review *r, struct buf *out, struct buf *notes);
/* After done(): returns the tags that classifiers have returned, in the order of their checks and
 * in the guard context's arena. Adds a sentence for each classifier to @notes, unless NULL. */
const struct spec_kv *review_tags(const struct review *r, size_t *ret_n, struct buf *notes);

/* --- large documents: another thread may read and write them while the owner waits --- */

/* After review_start(): returns how much text has to be sent. */
size_t review_send_bytes(const struct review *r);
void review_write_calls(struct review *r);
/* Starts the calls and their timeouts. */
void review_send(struct review *r);
/* After read_later(). Calls go on meanwhile, and done() waits. */
void review_read_response(struct review *r, struct arena *a);
void review_on_response_read(struct review *r);
/* Ends all calls while a response is being read. review_cancel() must follow afterwards. */
void review_stop(struct review *r);
/* After review_end() has returned REVIEW_REWRITTEN: applies the edits, which adds findings, and
 * writes @out. Returns the final verdict. */
enum review_verdict review_write_document(struct review *r, struct buf *out);

/* --- review_rules.c --- */

bool review_includes(enum review_scope scope, const struct spec_check *check);
/* Identifies the checks of a request within @scope. Returns 0 if they need the messages that have
 * passed them before. */
uint64_t review_checks_id(const struct guard_context *c, enum review_scope scope);
/* Returns how long the verdict of @check holds, as in clean_cache_add_for(). */
uint32_t review_keep_s(const struct spec_check *check);
/* The same for all external checks of @c for @side. */
uint32_t review_keep_all_s(const struct guard_context *c, unsigned side);
/* Whether a service is sent the caller along with the texts of @side. */
bool review_sends_caller(const struct guard_context *c, unsigned side);
/* Returns the first guardrail with an external check for @side, or NULL. */
const struct guard_rules *review_find(const struct guard_context *c, unsigned side, bool with_logs);
/* Whether any guardrail of @c has an external check for @side. */
bool review_is_needed(const struct guard_context *c, unsigned side);
/* Whether one of them does more than log. */
bool review_may_refuse(const struct guard_context *c, unsigned side);
/* Whether a service may redact what a model also checks on @side. */
bool review_redacts_for_model(const struct guard_context *c, unsigned side);

#endif /* NODE_POLICY_REVIEW_REVIEW_H_ */
