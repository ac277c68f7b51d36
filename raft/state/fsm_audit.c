/* The audit log: a record of each change that somebody asked for through the admin API, written
 * when it is applied, with what was there before. Its text is JSON and a link of a chain
 * (raft/table/chain.h).
 *
 * Secrets are not in it, sealed or not: a member that holds one says "set", "changed" or
 * "unchanged". What a record says follows from the state and the command alone; another text for
 * the same change needs another feature level. */
#include "base/check.h"
#include "base/clock.h"
#include "raft/state/fsm_i.h"

bool fsm_note_begin(struct fsm *f, struct fsm_note *n, const struct cmd *c, const char *what,
                    const char *kind, struct slice name)
{
    char at[CIVIL_TEXT_BYTES];

    if (f->s.level < CMD_LEVEL_AUDIT) {
        return false; /* Not all replicas would write it. */
    }
    buf_init(&n->text, 2 * FSM_NOTE_SIDE_MAX + 32768);
    jsonw_init(&n->w, &n->text);
    jsonw_obj(&n->w);
    jsonw_ku64(&n->w, "no", f->s.audit_next + (c->type != CMD_ADJUST));
    civil_text(f->s.now_ms, at);
    jsonw_kstr(&n->w, "at", at);
    jsonw_kslice(&n->w, "who", c->who.n > 0 || c->type != CMD_ADJUST ? c->who : c->adjust.who);
    jsonw_kstr(&n->w, "what", what);
    jsonw_kstr(&n->w, "kind", kind);
    jsonw_kslice(&n->w, "name", name);
    /* An adjustment has its number already, which its own record shares. */
    f->s.audit_next += c->type != CMD_ADJUST;
    return true;
}

void fsm_note_end(struct fsm *f, struct fsm_note *n)
{
    jsonw_obj_end(&n->w);
    ASSERT(!n->text.full);
    chain_add(&f->tables[FSM_T_CHANGE], f->s.audit_next, buf_slice(&n->text), FSM_NOTES_MAX,
              FSM_NOTES_BYTES_MAX);
    buf_deinit(&n->text);
}

/* --- resources --- */

static bool note_is_secret(enum kind kind, struct slice key, yyjson_val *value)
{
    return (kind == KIND_KEY && slice_eq(key, SLICE("mac"))) || spec_may_tell_secret(kind, key) ||
           (kind == KIND_PROVIDER && slice_eq(key, SLICE("api_keys"))) ||
           yyjson_obj_get(value, "sealed") != NULL;
}

static void note_members(struct jsonw *w, enum kind kind, yyjson_val *mine, yyjson_val *other,
                         bool after)
{
    yyjson_val *key, *value;
    size_t i, n;

    jsonw_obj(w);
    yyjson_obj_foreach(mine, i, n, key, value)
    {
        yyjson_val *others = yyjson_obj_getn(other, yyjson_get_str(key), yyjson_get_len(key));
        bool same = others != NULL && yyjson_equals(value, others);
        bool secret = note_is_secret(kind, json_slice(key), value);
        if (kind == KIND_KEY && slice_eq(json_slice(key), SLICE("old_mac"))) {
            continue;
        }
        if (secret && (after || other == NULL)) {
            jsonw_key_slice(w, kind == KIND_KEY ? SLICE("secret") : json_slice(key));
            jsonw_str(w, others == NULL ? "set" : same ? "unchanged" : "changed");
        } else if (!secret && !same) {
            jsonw_key_slice(w, json_slice(key));
            spec_write(w, value);
        }
    }
    jsonw_obj_end(w);
}

/* What is different on one side; null: there was, or is, none. */
static void note_side(struct fsm_note *note, const char *side, enum kind kind, yyjson_val *mine,
                      yyjson_val *other, bool after)
{
    struct jsonw w;
    struct buf b;

    jsonw_key(&note->w, side);
    if (mine == NULL) {
        jsonw_null(&note->w);
        return;
    }
    buf_init(&b, FSM_NOTE_SIDE_MAX);
    jsonw_init(&w, &b);
    note_members(&w, kind, mine, other, after);
    if (b.full) {
        jsonw_str(&note->w, "too large to be kept here");
    } else {
        jsonw_raw(&note->w, buf_slice(&b));
    }
    buf_deinit(&b);
}

static bool note_is_true(yyjson_val *spec, const char *member)
{
    return yyjson_is_true(yyjson_obj_get(spec, member));
}

static const char *note_what(enum kind kind, yyjson_val *was, yyjson_val *is)
{
    if (was == NULL || is == NULL) {
        return was == NULL ? "create" : "delete";
    }
    if (kind == KIND_KEY && !yyjson_equals(yyjson_obj_get(was, "mac"), yyjson_obj_get(is, "mac"))) {
        return "rotate";
    }
    if (kind == KIND_KEY && note_is_true(is, "revoked") && !note_is_true(was, "revoked")) {
        return "revoke";
    }
    if (kind == KIND_KEY && note_is_true(is, "disabled") != note_is_true(was, "disabled")) {
        return note_is_true(is, "disabled") ? "disable" : "enable";
    }
    return "change";
}

void fsm_note_resource(struct fsm *f, const struct cmd *c, const struct cmd_resource_op *op,
                       struct slice old)
{
    yyjson_doc *was = NULL, *is = NULL;
    struct fsm_note note;
    int rv = 0;

    if (f->s.level < CMD_LEVEL_AUDIT) {
        return;
    }
    rv = old.n > 0 ? json_parse_raw_numbers(old, &was, NULL) : 0;
    rv = rv == 0 && !op->is_delete ? json_parse_raw_numbers(op->spec, &is, NULL) : rv;
    ASSERT(rv == 0); /* Both were parsed when they came in. */
    if (fsm_note_begin(f, &note, c,
                       note_what(op->kind, yyjson_doc_get_root(was), yyjson_doc_get_root(is)),
                       kind_name(op->kind), op->name)) {
        note_side(&note, "before", op->kind, yyjson_doc_get_root(was), yyjson_doc_get_root(is),
                  false);
        note_side(&note, "after", op->kind, yyjson_doc_get_root(is), yyjson_doc_get_root(was),
                  true);
        fsm_note_end(f, &note);
    }
    yyjson_doc_free(was);
    yyjson_doc_free(is);
}

/* --- reading --- */

bool fsm_note_next(const struct fsm *f, uint64_t after, struct chain_link *ret)
{
    return chain_next(&f->tables[FSM_T_CHANGE], after, ret);
}

uint64_t fsm_note_start(const struct fsm *f, uint8_t ret_hash[CHAIN_HASH_BYTES])
{
    return chain_start(&f->tables[FSM_T_CHANGE], ret_hash);
}
