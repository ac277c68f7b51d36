#include "raft/state/people/owner.h"

#include "base/jsonw.h"
#include "raft/state/fsm_i.h"
#include "raft/state/levels/fsm_compatibility.h"
#include "raft/state/levels/fsm_transition.h"
#include "raft/state/people/people.h"

#define OWNER_INDEX SLICE("owner") /* No indexed annotation can have this name. */
#define OWNER_WORK  32             /* Of one key in a transition. */

struct owner_names owner_names_of(yyjson_val *spec)
{
    const struct slice user = json_slice(yyjson_obj_get(spec, "user"));
    struct owner_names n = {
        .bound = json_slice(yyjson_obj_get(yyjson_obj_get(spec, "pin"), "user")),
        .owner = SLICE(""),
        .personal = json_slice(yyjson_obj_get(yyjson_obj_get(spec, "personal"), "user"))};

    if (user.n > 0) {
        *(yyjson_is_true(yyjson_obj_get(spec, "end_users")) ? &n.owner : &n.bound) = user;
    } else if (yyjson_obj_get(spec, "oidc_group") == NULL) {
        n.owner = json_slice(yyjson_obj_get(yyjson_obj_get(spec, ANNOTATIONS), ANNOTATION_USER));
    }
    return n;
}

static bool owner_next(const struct fsm *f, enum kind kind, struct slice text,
                       struct fsm_annotation *at)
{
    if (at->name.n == 0) {
        *at = (struct fsm_annotation){kind, OWNER_INDEX, text, SLICE("")};
    }
    return fsm_annotation_next(f, at, text.n > 0);
}

bool owner_next_key(const struct fsm *f, struct slice id, struct fsm_annotation *at)
{
    return spec_is_owner_id(id) && owner_next(f, KIND_KEY, id, at);
}

bool owner_next_link(const struct fsm *f, struct slice address, struct fsm_annotation *at)
{
    char room[NAME_BYTES_MAX];

    return (address.n == 0 || spec_is_owner_id(address)) &&
           owner_next(f, KIND_USER, people_fold_address(address, room), at);
}

/* Returns an annotation of the user @name, or "" if that user has a team. */
static struct slice owner_read(const struct fsm *f, struct slice name, const char *annotation,
                               struct arena *a)
{
    struct slice text = SLICE("");
    yyjson_doc *doc = NULL;
    struct resource user;

    if (fsm_get(f, KIND_USER, name, &user) && json_parse(user.spec, &doc, NULL) == 0) {
        yyjson_val *spec = yyjson_doc_get_root(doc), *notes = yyjson_obj_get(spec, ANNOTATIONS);

        if (yyjson_obj_get(spec, "team") == NULL) {
            text = arena_slice(a, json_slice(yyjson_obj_get(notes, annotation)));
        }
    }
    yyjson_doc_free(doc);
    return text;
}

struct slice owner_id_of_link(const struct fsm *f, const struct fsm_annotation *link,
                              struct arena *a)
{
    return owner_read(f, link->name, ANNOTATION_ID, a);
}

struct slice owner_address(const struct fsm *f, struct slice id, struct arena *a)
{
    struct fsm_annotation at = {KIND_USER, SLICE(ANNOTATION_ID), id, SLICE("")};
    struct slice address = SLICE("");

    while (address.n == 0 && fsm_annotation_next(f, &at, true)) {
        address = owner_read(f, at.name, ANNOTATION_EMAIL, a);
    }
    return address.n > 0 ? address : id;
}

bool owner_index_entry(const struct resource *r, const struct spec *s, yyjson_val *annotations,
                       char room[NAME_BYTES_MAX], struct fsm_annotation *ret)
{
    *ret = (struct fsm_annotation){r->kind, OWNER_INDEX, SLICE(""), r->name};
    if (r->kind == KIND_KEY) {
        ret->text = s->key.owner;
    } else if (r->kind == KIND_USER && s->user.team.n == 0) {
        ret->text =
            people_fold_address(json_slice(yyjson_obj_get(annotations, ANNOTATION_EMAIL)), room);
    }
    return spec_is_owner_id(ret->text);
}

/* --- keys that have their owner only as an annotation --- */

void owner_follow_compatibility(struct fsm *f)
{
    struct resource r;

    if (fsm_get(f, KIND_SETTING, SLICE(SETTING_COMPATIBILITY), &r) && r.revision == f->s.revision &&
        fsm_is_corrected(f, CORRECTION_KEY_OWNERS) &&
        owner_next(f, KIND_KEY, SLICE(""), &(struct fsm_annotation){0})) {
        fsm_transition_add(f, TRANSITION_OWNERS);
    }
}

/* Returns the canonical form of @spec with its @owner, or "" if that is too large or @spec has
 * `end_users: false`. */
static struct slice owner_added(struct slice spec, struct slice owner, struct arena *a)
{
    struct jsonw_object text;
    yyjson_doc *doc = NULL;
    struct jsonw w;
    struct buf out;

    jsonw_kslice(jsonw_begin(&text), "user", owner);
    jsonw_kbool(&text.w, "end_users", true);
    jsonw_items(&text.w, slice_of(spec.p + 1, spec.n - 2));
    buf_init(&out, SPEC_BYTES_MAX);
    jsonw_init(&w, &out);
    if (json_parse_raw_numbers(jsonw_finish(&text, a), &doc, NULL) == 0) {
        spec_write(&w, yyjson_doc_get_root(doc));
    }
    spec = out.full ? SLICE("") : arena_slice(a, buf_slice(&out));
    buf_deinit(&out);
    yyjson_doc_free(doc);
    return spec;
}

/* Such a key counts under its owner already, so this moves nothing, and is not audited. */
bool owner_write_some(struct fsm *f, struct transition_walk *w)
{
    struct resource r = {.kind = KIND_KEY, .name = w->place};
    const bool is_on = fsm_is_corrected(f, CORRECTION_KEY_OWNERS);
    struct spec s;

    for (; w->work > 0; w->work -= OWNER_WORK) {
        if (!is_on || !fsm_next(f, KIND_KEY, &r)) {
            return true;
        }
        w->place = r.name = arena_slice(&f->arena, r.name);
        if (fsm_spec_of(f, KIND_KEY, r.name, &s) && s.key.owner.n > 0 && !s.key.revoked &&
            !s.key.has_end_users) {
            fsm_resource_restate(f, &r, owner_added(r.spec, s.key.owner, &f->arena));
        }
    }
    return false;
}
