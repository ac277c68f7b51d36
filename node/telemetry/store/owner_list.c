#include "node/telemetry/store/owner_list.h"

#include "base/jsonw.h"
#include "base/text/split.h"

static void owner_list_append(struct slice *list, struct arena *a, const char *kind,
                              struct slice id)
{
    const struct slice entry = slice_str(arena_printf(a, "%s:%.*s", kind, SLICE_FMT(id)));
    struct body_iter it;
    struct jsonw w;
    struct buf out;

    for (body_iter_init(&it, body_of_text(*list)); body_next(&it);) {
        if (body_is(it.value, entry)) {
            return;
        }
    }
    buf_init(&out, ROW_TEXT_BYTES_MAX);
    if (list->n > 0) {
        buf_add(&out, list->p, list->n - 1);
        jsonw_resume(&w, &out, true);
    } else {
        jsonw_init(&w, &out);
        jsonw_arr(&w);
    }
    jsonw_slice(&w, entry);
    jsonw_arr_end(&w);
    *list = out.full ? *list : arena_slice(a, buf_slice(&out));
    buf_deinit(&out);
}

void owner_list_add(struct slice *list, struct arena *a, enum erase_what what, struct slice id)
{
    if (id.n > 0 && id.n <= ERASE_ID_BYTES_MAX) {
        owner_list_append(list, a, erase_what_text(what), id);
    }
}

struct slice owner_list_of_copy(const struct row *r, struct arena *a)
{
    struct slice list = SLICE("");
    struct owner_list_iter it;

    owner_list_append(&list, a, OWNER_LIST_TEAM, r->team.n > 0 ? r->team : SLICE(""));
    for (enum erase_what what = 0; what < ERASE_WHAT_N_; what++) {
        owner_list_add(&list, a, what, erasure_id_of(r, what));
    }
    for (owner_list_begin(&it, r); owner_list_next(&it);) {
        owner_list_append(&list, a, OWNER_LIST_TEAM, it.team.n > 0 ? it.team : SLICE(""));
        owner_list_add(&list, a, it.what, it.id);
    }
    return list;
}

void owner_list_begin(struct owner_list_iter *it, const struct row *r)
{
    it->team = r->team;
    body_iter_init(&it->entries_, body_of_text(r->owners));
}

bool owner_list_next(struct owner_list_iter *it)
{
    while (body_next(&it->entries_)) {
        struct slice id = body_string_in(it->entries_.value, it->entry_, sizeof it->entry_);
        const struct slice kind = split_next(&id, ':');

        if (slice_eq(kind, SLICE(OWNER_LIST_TEAM)) &&
            slice_copy_str(id, it->team_, sizeof it->team_)) {
            it->team = slice_str(it->team_);
        }
        for (it->what = 0; it->what < ERASE_WHAT_N_ && id.n > 0; it->what++) {
            if (slice_eq(kind, slice_str(erase_what_text(it->what)))) {
                it->id = id;
                return true;
            }
        }
    }
    return false;
}
