/* The records are in FSM_X_REF, which a refused command rolls back. Their keys are 0xff (which is
 * no kind), kind u8, annotation 0, text 0, name 0. */
#include "raft/state/fsm_annotation.h"

#include <stdio.h>

#include "base/spec/annotations.h"
#include "raft/state/fsm_i.h"
#include "raft/state/people/owner.h"

#define FSM_ANNOTATION_PART_MAX 255
#define FSM_ANNOTATION_NO_LIMIT ((i128)1000000000 * PUSD_PER_USD)

struct fsm_annotation_key {
    size_t ends[3]; /* Of the annotation, the text and the name, each with its NUL. */
    char bytes[2 + 3 * (FSM_ANNOTATION_PART_MAX + 1)];
};

static struct slice fsm_annotation_key(struct fsm_annotation_key *k, const struct fsm_annotation *a)
{
    const struct slice parts[] = {a->annotation, a->text, a->name};
    size_t n = 0;

    _Static_assert(NAME_BYTES_MAX <= FSM_ANNOTATION_PART_MAX, "a name must not be cut");
    k->bytes[n++] = (char)0xff;
    k->bytes[n++] = (char)a->kind;
    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        for (size_t j = 0; j < parts[i].n && j < FSM_ANNOTATION_PART_MAX && parts[i].p[j] != 0;
             j++) {
            k->bytes[n++] = parts[i].p[j];
        }
        k->bytes[n++] = 0;
        k->ends[i] = n;
    }
    return slice_of(k->bytes, n);
}

bool fsm_annotation_next(const struct fsm *f, struct fsm_annotation *at, bool keeps_text)
{
    struct fsm_annotation_key k;
    const struct table_rec *rec =
        table_next(&f->tables[FSM_X_REF], fsm_annotation_key(&k, at), false);
    const struct slice range = fsm_reads_note(f, FSM_X_REF, slice_of(k.bytes, k.ends[keeps_text]));

    if (rec == NULL || !slice_starts(table_key(rec), range)) {
        return false;
    }
    at->text = slice_str(table_key(rec).p + k.ends[0]);
    at->name = slice_next_str(at->text);
    return true;
}

/* A dataset is indexed by its team, by its title, and by both. */
static struct fsm_annotation fsm_annotation_of_dataset(char text[FSM_ANNOTATION_PART_MAX + 1],
                                                       struct slice team, struct slice title,
                                                       struct slice name)
{
    (void)snprintf(text, FSM_ANNOTATION_PART_MAX + 1, "team/%.*s", SLICE_FMT(team));
    return (struct fsm_annotation){KIND_DATASET, slice_str(text), title, name};
}

bool fsm_annotation_next_dataset(const struct fsm *f, struct slice team, struct slice title,
                                 struct slice *name)
{
    char text[FSM_ANNOTATION_PART_MAX + 1];
    struct fsm_annotation at = fsm_annotation_of_dataset(text, team, title, *name);
    const bool is_found = fsm_annotation_next(f, &at, true);

    *name = at.name;
    return is_found;
}

bool fsm_annotation_is_counter(const struct resource *r)
{
    yyjson_doc *doc = NULL;
    yyjson_val *root;
    bool is_counter;
    i128 limit;

    (void)json_parse_raw_numbers(r->spec, &doc, NULL);
    root = yyjson_doc_get_root(doc);
    is_counter = yyjson_obj_get(yyjson_obj_get(root, ANNOTATIONS), "litellm/counter") != NULL &&
                 yyjson_equals_str(yyjson_obj_get(root, "mode"), "soft") &&
                 amount_parse_number(field_text(yyjson_obj_get(root, "limit")), 12, &limit) == 0 &&
                 limit == FSM_ANNOTATION_NO_LIMIT;
    yyjson_doc_free(doc);
    return is_counter;
}

static void fsm_annotation_set(struct fsm *f, const struct fsm_annotation *a, bool add)
{
    struct fsm_annotation_key k;

    if (add) {
        table_put(&f->tables[FSM_X_REF], fsm_annotation_key(&k, a), SLICE(""));
    } else {
        (void)table_remove(&f->tables[FSM_X_REF], fsm_annotation_key(&k, a));
    }
}

void fsm_annotation_index(struct fsm *f, const struct resource *r, const struct spec *s, bool add)
{
    const struct slice sign = SLICE("\"litellm/");
    yyjson_val *all, *name, *text;
    struct fsm_annotation owner;
    char room[NAME_BYTES_MAX];
    yyjson_doc *doc = NULL;
    size_t i, n;

    for (i = 0; i < 3 && r->kind == KIND_DATASET; i++) {
        char part[FSM_ANNOTATION_PART_MAX + 1];
        const struct fsm_annotation a =
            fsm_annotation_of_dataset(part, i == 0 ? SLICE("") : s->dataset.team,
                                      i == 1 ? SLICE("") : s->dataset.title, r->name);

        fsm_annotation_set(f, &a, add);
    }
    if ((r->kind == KIND_BUDGET || r->kind == KIND_LIMIT) && spec_is_child(r->name)) {
        return;
    }
    if (memmem(r->spec.p, r->spec.n, sign.p, sign.n) != NULL) {
        (void)json_parse_loose_raw(r->spec, &doc);
    }
    all = yyjson_obj_get(yyjson_doc_get_root(doc), ANNOTATIONS);
    if (owner_index_entry(r, s, all, room, &owner)) {
        fsm_annotation_set(f, &owner, add);
    }
    yyjson_obj_foreach(all, i, n, name, text)
    {
        const struct fsm_annotation a = {r->kind, json_slice(name), json_slice(text), r->name};

        if (slice_find(a.annotation, 0) < a.annotation.n ||
            !slice_starts(a.annotation, SLICE("litellm/")) ||
            slice_eq(a.annotation, SLICE("litellm/metadata"))) {
            continue;
        }
        fsm_annotation_set(f, &a, add);
    }
    yyjson_doc_free(doc);
}
