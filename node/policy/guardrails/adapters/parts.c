/* Divides what a check must read into calls that its service accepts. */
#include "base/text/utf8.h"
#include "node/policy/guardrails/adapters/adapter_i.h"

#define PARTS_BYTES_MAX (512u << 20)
#define PARTS_OVERLAP   200 /* So that a value or a sentence at a cut is whole in one piece. */
#define PARTS_LIST_MAX  32  /* Texts in one call, for a service that limits each text. */
#define PARTS_GAP_BYTES 1   /* The line break between joined texts. */

bool adapter_can_read(const struct spec_check *check, const struct content_item *item)
{
    const struct adapter *adapter = adapter_of(check);
    struct slice format, data;

    if ((adapter->reads & item->kind) == 0) {
        return false;
    }
    if (item->kind == CONTENT_IMAGE) {
        return (adapter->flags & ADAPTER_INLINE) == 0 ||
               (content_image_data(item->text, &format, &data) &&
                (check->format != SPEC_FORMAT_BEDROCK || slice_eq(format, SLICE("png")) ||
                 slice_eq(format, SLICE("jpeg"))));
    }
    /* A service that cannot redact judges what the model reads. One that blocks does not say for
     * which text, except for Presidio, and a user's name must not block their requests. */
    if (item->place.is_setting) {
        return (adapter->flags & ADAPTER_EDITS) != 0 &&
               (!item->place.is_identity || check->action == SPEC_GUARD_REDACT ||
                check->format == SPEC_FORMAT_PRESIDIO);
    }
    if ((adapter->flags & ADAPTER_PROSE) != 0) {
        return item->is_prose || item->is_data;
    }
    /* Such a text is read as part of its call. */
    return !item->in_call || (adapter->flags & ADAPTER_EDITS) != 0 ||
           (adapter->reads & CONTENT_CALL) == 0;
}

/* Moves @at back to the start of a word if one is near, and otherwise of a character. */
static size_t parts_boundary(struct slice text, size_t at)
{
    for (size_t i = at; i + PARTS_OVERLAP / 2 > at; i--) {
        if (text.p[i - 1] == ' ' || text.p[i - 1] == '\n') {
            return i;
        }
    }
    return utf8_cut(text, at).n;
}

/* Appends @item to @pieces, a list of items, in pieces that the service accepts. */
static void parts_add_pieces(const struct adapter *adapter, struct content_item item,
                             struct arena *a, struct buf *pieces)
{
    struct slice rest;

    if (item.kind == CONTENT_CALL && (adapter->flags & ADAPTER_MIXES) == 0) {
        item.text = slice_str(
            arena_printf(a, "Tool call: %.*s %.*s", SLICE_FMT(item.name), SLICE_FMT(item.text)));
    }
    rest = item.text;
    while (item.kind != CONTENT_IMAGE && adapter->bytes_max > 0 && rest.n > adapter->bytes_max) {
        size_t end = parts_boundary(rest, adapter->bytes_max);
        size_t next =
            (adapter->flags & ADAPTER_EACH) != 0 ? end : parts_boundary(rest, end - PARTS_OVERLAP);
        item.text = slice_of(rest.p, end);
        buf_add(pieces, &item, sizeof item);
        item.offset += next;
        rest = slice_of(rest.p + next, rest.n - next);
    }
    item.text = rest;
    buf_add(pieces, &item, sizeof item);
}

/* Returns how many of the @n @items go into one call. */
static size_t parts_take(const struct adapter *adapter, const struct content_item *items, size_t n)
{
    size_t taken = 1, bytes;

    if ((adapter->flags & ADAPTER_MIXES) != 0) {
        return n;
    }
    for (bytes = items[0].text.n; taken < n && (adapter->flags & ADAPTER_EACH) == 0; taken++) {
        const struct content_item *next = &items[taken];
        bool fits = (adapter->flags & ADAPTER_LISTS) != 0
                        ? taken < PARTS_LIST_MAX
                        : bytes + PARTS_GAP_BYTES + next->text.n <= adapter->bytes_max;
        if (items[0].kind == CONTENT_IMAGE || next->kind == CONTENT_IMAGE ||
            (adapter->bytes_max > 0 && !fits) ||
            ((adapter->flags & ADAPTER_BY_ROLE) != 0 && next->place.role != items[0].place.role)) {
            break;
        }
        bytes += PARTS_GAP_BYTES + next->text.n;
    }
    return taken;
}

static bool parts_joins(const struct adapter_part *p, size_t i)
{
    return p->items[i].kind == CONTENT_TEXT ||
           (p->items[i].kind == CONTENT_CALL && (adapter_of(p->check)->flags & ADAPTER_MIXES) == 0);
}

void adapter_join(const struct adapter_part *p)
{
    char *text = (char *)(uintptr_t)slice_widen(p->text, 0, 1).p;

    for (size_t i = 0; i < p->n; i++) {
        if (parts_joins(p, i)) {
            *slice_put(text + p->starts[i], p->items[i].text) = '\n';
        }
    }
    text[p->text.n] = 0;
}

static void parts_join(struct adapter_part *p, struct arena *a)
{
    size_t n = 0;

    p->starts = arena_alloc(a, (p->n + 1) * sizeof *p->starts);
    for (size_t i = 0; i < p->n; i++) {
        const bool joins = parts_joins(p, i);
        p->starts[i] = n + (joins && n > 0);
        n = p->starts[i] + (joins ? p->items[i].text.n : 0);
    }
    p->text = slice_of(arena_alloc(a, n + 1), n);
    if (!p->joins_late) {
        adapter_join(p);
    }
}

struct adapter_part *adapter_split(const struct adapter_part *whole, struct arena *a, size_t *ret_n)
{
    const struct adapter *adapter = adapter_of(whole->check);
    struct adapter_part *parts = NULL;
    const struct content_item *items;
    size_t n, n_parts = 0;
    struct buf pieces;

    buf_init(&pieces, PARTS_BYTES_MAX);
    for (size_t i = 0; i < whole->n; i++) {
        parts_add_pieces(adapter, whole->items[i], a, &pieces);
    }
    n = pieces.n / sizeof *items;
    items = n > 0 ? arena_dup(a, pieces.p, pieces.n) : whole->items;
    for (size_t at = 0; at < n; n_parts++) {
        at += parts_take(adapter, items + at, n - at);
    }
    n_parts += n == 0 && (adapter->flags & ADAPTER_ROUTES) != 0;
    if (n_parts <= ADAPTER_PARTS_MAX && !pieces.full) {
        parts = arena_alloc(a, (n_parts + 1) * sizeof *parts);
        for (size_t i = 0, at = 0; i < n_parts; at += parts[i++].n) {
            parts[i] = *whole;
            parts[i].items = items + at;
            parts[i].n = parts_take(adapter, items + at, n - at);
            parts_join(&parts[i], a);
        }
        *ret_n = n_parts;
    }
    buf_deinit(&pieces);
    return parts;
}
