/* Connects the external checks (node/policy/review) to a request, and writes findings into its
 * record. */
#include "base/json.h"
#include "node/policy/filters/guardrails_i.h"
#include "node/policy/guardrails/finding.h"

#define NOTES_BYTES_MAX (64u << 10)

/* A judge or an embedding model is called with the client's key. */
static struct subrequest *external_ask(void *arg, struct slice guardrail, struct slice path,
                                       struct slice body, subrequest_cb cb, void *owner)
{
    const struct req *r = arg;
    struct headers h;

    req_subrequest_headers(r, r->arena, "guardrail", guardrail, &h);
    return subrequest_start(r->exchange, path, &h, body, cb, owner);
}

struct review *guardrails_external_start(struct req *r, struct review_query q)
{
    const struct view_facts *caller = &r->caller.attribution;

    q.loop = r->worker->loop;
    q.upstream = r->worker->upstream;
    q.view = r->view;
    q.facts = (struct adapter_metadata){.id = slice_str(r->id),
                                        .key = r->caller.key->id,
                                        .team = r->caller.key->spec.team,
                                        .user = caller->user,
                                        .session = caller->session,
                                        .provider = slice_str(r->record->provider),
                                        .model = slice_str(r->record->model_asked),
                                        .tags = caller->tags,
                                        .n_tags = caller->n_tags,
                                        .stream = r->record->stream};
    q.ask = external_ask;
    q.ask_arg = r;
    return review_start(&q);
}

static void external_note(struct req *r, struct buf *notes)
{
    if (notes->n > 0) {
        record_why(r->record, "%.*s", SLICE_FMT(buf_slice(notes)));
    }
    buf_deinit(notes);
}

enum review_verdict guardrails_external_end(struct req *r, struct review *review, struct buf *out)
{
    enum review_verdict verdict;
    struct buf notes;

    buf_init(&notes, NOTES_BYTES_MAX);
    verdict = review_end(review, out, &notes);
    external_note(r, &notes);
    return verdict;
}

static void external_list_finding(struct req *r, const struct guard_finding *f,
                                  const char *document)
{
    static const char *const actions[] = {
        [SPEC_GUARD_BLOCK] = "block", [SPEC_GUARD_REDACT] = "redact", [SPEC_GUARD_LOG] = "log"};
    struct buf entry;
    struct jsonw w;

    buf_init(&entry, NOTES_BYTES_MAX);
    jsonw_init(&w, &entry);
    jsonw_obj(&w);
    jsonw_kslice(&w, "guardrail", guard_rules_name(f->rules));
    jsonw_kstr(&w, "in", document);
    jsonw_kstr(&w, "action", actions[f->action]);
    jsonw_kstr(&w, "what", f->what);
    jsonw_kstr(&w, "where", f->where);
    jsonw_ku64(&w, "count", f->count);
    jsonw_obj_end(&w);
    record_list_add(&r->record->findings, r->arena, buf_slice(&entry));
    buf_deinit(&entry);
}

void guardrails_record_findings(struct req *r, struct guard_context *c, const char *document)
{
    struct buf notes;

    for (const struct guard_finding *f = c->findings; f != NULL; f = f->next) {
        external_list_finding(r, f, document);
    }
    if (c->findings != NULL) {
        buf_init(&notes, NOTES_BYTES_MAX);
        finding_report(c, document, &notes);
        external_note(r, &notes);
    }
    if (c->n_removed > 0) {
        record_why(r->record, "Content that a guardrail blocks was removed from earlier turns.");
        c->n_removed = 0;
    }
}
