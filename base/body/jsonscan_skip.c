/* An edit of a request's settings only moves its messages, so they are not scanned again. */
#include "base/body/jsongaps.h"
#include "base/body/jsonscan_i.h"
#include "base/buf_fixed.h"

/* What the bytes [@at, @end) of @before mean depends only on the list that they are in, and on the
 * words that are looked for. */
static bool skip_is_possible(const struct jsonscan *s, const struct jsonscan *before, size_t at,
                             size_t end)
{
    const struct jsonscan_value *list;

    if (s->depth != 2 || !jsonscan_in_array(s) || s->value == NULL ||
        (s->expect != SCAN_VALUE && s->expect != SCAN_VALUE_FIRST) ||
        jsonscan_captures(s, s->at + end - at)) {
        return false;
    }
    list = &before->values[s->value - s->values];
    return s->fields.v == before->fields.v && s->deep_keys.v == before->deep_keys.v &&
           s->deep_types.v == before->deep_types.v && !before->hits.full &&
           !before->watch.has_unknown && list->kind == JSONSCAN_ARRAY && list->at < at &&
           end < list->end;
}

/* These two take over what lies in the bytes [@at, @end) of @before. */

static void skip_texts(struct jsonscan *s, const struct jsonscan *before, size_t at, size_t end)
{
    size_t n;
    const struct jsonindex_text *texts = jsonindex_texts(&before->index, &n);

    for (size_t i = jsongaps_first_text(texts, n, at); i < n && texts[i].at < end; i++) {
        struct jsonindex_text text = texts[i];
        text.at += (uint32_t)(s->at - at);
        text.end += (uint32_t)(s->at - at);
        buf_add_fixed(&s->index.texts, &text, sizeof text);
    }
}

static void skip_hits(struct jsonscan *s, const struct jsonscan *before, size_t at, size_t end)
{
    const struct jsonscan_hit *hits = (const void *)before->hits.p;

    for (size_t i = 0; i < before->hits.n / sizeof *hits && hits[i].item_at < end; i++) {
        struct jsonscan_hit hit = hits[i];
        if (hit.item_at >= at) {
            (hit.is_type ? s->types : s->deep)[hit.word]++;
            hit.item_at += (uint32_t)(s->at - at);
            buf_add_fixed(&s->hits, &hit, sizeof hit);
        }
    }
}

bool jsonscan_skip_items(struct jsonscan *s, const struct jsonscan *before, size_t first,
                         size_t end)
{
    size_t n;
    const struct jsonindex_item *items = jsonindex_items(&before->index, &n);
    const struct jsonindex_item head = items[first], last = items[end - 1];
    const uint32_t shift = (uint32_t)s->at - head.at; /* It may wrap around. */

    if (!skip_is_possible(s, before, head.at, last.end)) {
        return false;
    }
    for (size_t i = first; i < end; i++) {
        const uint32_t type_at = items[i].type_at;
        const struct jsonindex_item item = {
            .at = items[i].at + shift,
            .end = items[i].end + shift,
            .no = items[i].no - head.no + s->item.no,
            .type_at = type_at == 0 || type_at == UINT32_MAX ? type_at : type_at + shift};
        buf_add_fixed(&s->index.items, &item, sizeof item);
    }
    skip_texts(s, before, head.at, last.end);
    skip_hits(s, before, head.at, last.end);
    s->item.no += last.no - head.no + 1; /* Small elements between the items count too. */
    s->value->n_items += last.no - head.no + 1;
    s->at += last.end - head.at;
    s->expect = SCAN_AFTER;
    return true;
}
