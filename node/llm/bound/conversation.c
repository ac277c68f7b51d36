#include "node/llm/bound/conversation.h"

#include "base/body/bulk.h"
#include "base/check.h"
#include "node/llm/dialect/dialog.h"

/* These limits are part of the identity, so they are not thresholds that a test may change. */
#define CONVERSATION_TEXT_BYTES    (32u << 10)
#define CONVERSATION_MESSAGE_BYTES (256u << 10) /* Of the JSON of one message. */
#define CONVERSATION_JSON_BYTES    (512u << 10) /* No further message is read after so much. */
#define CONVERSATION_VALUES_MAX    1024
#define CONVERSATION_SYSTEMS_MAX   8
#define CONVERSATION_DEPTH_MAX     6

struct conversation_reader {
    const struct conversation_request *q;
    struct conversation *out;
    size_t text_bytes, values; /* How much has been read. */
    size_t n;                  /* The bytes of the unfinished step. */
    bool is_within_turn;       /* The latest step has ended by its size. */
    /* Nothing is read from the first tool result on: they are long, and agents clear old ones. */
    bool has_tool_result;
    struct body systems[CONVERSATION_SYSTEMS_MAX]; /* The parts of the system prompt. */
    size_t n_systems;
    char step[CONVERSATION_STEP_BYTES];
};

static bool conversation_wants_text(const struct conversation_reader *r)
{
    return r->out->n < r->q->steps_max && r->text_bytes < CONVERSATION_TEXT_BYTES &&
           r->values < CONVERSATION_VALUES_MAX && !r->has_tool_result;
}

static void conversation_end_step(struct conversation_reader *r)
{
    const struct slice text = slice_of(r->step, r->n);
    struct conversation *c = r->out;

    if (text.n == 0) {
        return;
    }
    if (c->n == 0) {
        const uint64_t owner[2] = {slice_hash(r->q->owner, 0), r->q->owner.n};
        c->opening = crypto_sip_id(r->q->key, owner, text);
        c->steps[0] = c->opening.v[0];
    } else {
        c->steps[c->n] = slice_hash(text, c->steps[c->n - 1]);
    }
    c->first_turn = c->has_replies ? c->first_turn : c->steps[c->n];
    c->n++;
    r->text_bytes += r->n;
    r->n = 0;
}

static bool conversation_add_text(void *reader, struct slice text)
{
    struct conversation_reader *r = reader;

    while (text.n > 0 && conversation_wants_text(r)) {
        const size_t room = sizeof r->step - r->n, n = text.n < room ? text.n : room;
        memcpy(r->step + r->n, text.p, n);
        r->n += n;
        text = slice_of(text.p + n, text.n - n);
        if (n == room) {
            conversation_end_step(r);
            r->is_within_turn = true;
        }
    }
    return conversation_wants_text(r);
}

/* These members differ between APIs, or between the turns of one conversation. */
static bool conversation_is_framing(struct slice key)
{
    return slice_eq(key, SLICE("role")) || slice_eq(key, SLICE("type")) ||
           slice_eq(key, SLICE("id")) || slice_eq(key, SLICE("status")) ||
           slice_eq(key, SLICE("cache_control")) || slice_eq(key, SLICE("cachePoint")) ||
           slice_eq(key, SLICE("prompt_cache_breakpoint"));
}

static void conversation_add_value(struct conversation_reader *r, struct body v, unsigned depth)
{
    struct body_iter it;

    r->values++;
    if (body_type(v) == BODY_STRING) {
        if (!body_starts(v, SLICE("x-anthropic-billing-header:"))) {
            body_string_while(v, conversation_add_text, r);
        }
        return;
    }
    body_iter_init(&it, v);
    while (depth < CONVERSATION_DEPTH_MAX && conversation_wants_text(r) && body_next(&it)) {
        if (r->out->has_replies && (dialog_kind_of_key(it.key) == DIALOG_RESULT ||
                                    slice_eq(it.key, SLICE("tool_use_id")))) {
            r->has_tool_result = true;
            r->n = 0;
        } else if (!conversation_is_framing(it.key)) {
            conversation_add_value(r, it.value, depth + 1);
        }
    }
}

/* An identity ends at a call of the Responses API, and goes on after a legacy function's result. */
static enum dialog_role conversation_role_of(enum dialect d, struct body message)
{
    const struct body name = body_member(message, SLICE("role"));
    const enum dialog_role role = body_is_given(name) ? dialog_role_in(name) : DIALOG_USER;

    if (d == DIALECT_RESPONSES && !body_is_given(name)) {
        return body_is_given(body_member(message, SLICE("call_id"))) ? DIALOG_TOOL : DIALOG_NO_ROLE;
    }
    return role == DIALOG_TOOL && !body_is(name, SLICE("tool")) ? DIALOG_NO_ROLE : role;
}

static void conversation_note_system(struct conversation_reader *r, struct body part)
{
    if (body_is_given(part) && r->n_systems < ARRAY_LEN(r->systems)) {
        r->systems[r->n_systems++] = part;
        r->out->system_bytes += body_size(part);
    }
}

static void conversation_add_messages(struct conversation_reader *r, struct body list)
{
    struct conversation *c = r->out;
    struct body_iter it;
    size_t bytes = 0;

    body_iter_init(&it, list);
    while (bytes < CONVERSATION_JSON_BYTES && r->values++ < CONVERSATION_VALUES_MAX &&
           (conversation_wants_text(r) || !c->has_replies) && body_next(&it)) {
        const struct body message = body_head(it.value, CONVERSATION_MESSAGE_BYTES);
        const enum dialog_role role = conversation_role_of(r->q->dialect, message);
        bytes += body_size(message);
        if (role != DIALOG_USER && role != DIALOG_SYSTEM) {
            conversation_end_step(r);
            r->is_within_turn = false;
            c->has_replies = c->n > 0;
            r->has_tool_result = c->has_replies && role == DIALOG_TOOL;
        } else if (role == DIALOG_USER) {
            conversation_add_value(r, message, 0);
        } else if (c->n == 0 && r->n == 0) {
            conversation_note_system(r, message);
        }
    }
}

static void conversation_begin(struct conversation_reader *r, const struct conversation_request *q,
                               struct conversation *out)
{
    *out = (struct conversation){0};
    r->q = q;
    r->out = out;
    r->text_bytes = r->values = r->n = r->n_systems = 0;
    r->is_within_turn = r->has_tool_result = false;
}

/* Only the start counts, since a date at the end leaves the rest in the cache. */
static uint64_t conversation_hash_system(const struct conversation_reader *from)
{
    struct conversation_request q = *from->q;
    struct conversation_reader r;
    struct conversation system;

    q.steps_max = 1;
    conversation_begin(&r, &q, &system);
    for (size_t i = 0; i < from->n_systems; i++) {
        conversation_add_value(&r, body_head(from->systems[i], CONVERSATION_MESSAGE_BYTES), 0);
    }
    conversation_end_step(&r);
    return system.steps[0];
}

void conversation_read(const struct conversation_request *q, struct conversation *ret)
{
    const struct dialog_api *api = &dialog_apis[q->dialect];
    struct body turns = dialog_messages(q->dialect, q->body);
    struct conversation_reader r;

    ASSERT(q->steps_max >= 1 && q->steps_max <= CONVERSATION_STEPS_MAX);
    conversation_begin(&r, q, ret);
    if (q->steps_max > 1 && api->system_alias.n > 0) { /* Both spellings count. */
        conversation_note_system(&r, body_member(q->body, api->system));
        conversation_note_system(&r, body_member(q->body, api->system_alias));
    } else if (q->steps_max > 1) {
        conversation_note_system(&r, dialog_system(q->dialect, q->body));
    }
    if (body_type(turns) == BODY_ARRAY) {
        conversation_add_messages(&r, turns);
    } else {
        if (!body_is_given(turns) && q->dialect == DIALECT_OPENAI) {
            turns = body_member(q->body, SLICE("prompt"));
        }
        conversation_add_value(&r, body_head(turns, CONVERSATION_MESSAGE_BYTES), 0);
    }
    ret->ends_within_turn = r.is_within_turn && r.n > 0;
    conversation_end_step(&r);
    if (q->steps_max > 1 && ret->system_bytes >= CONVERSATION_SYSTEM_BYTES) {
        ret->system = conversation_hash_system(&r);
    }
}
