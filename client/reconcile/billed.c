#include "client/reconcile/billed.h"

#include <ctype.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/text/utf8.h"

#define BILLED_NAME_BYTES_MAX 160

void billed_init(struct billed *b, int64_t start_ms, int64_t end_ms)
{
    *b = (struct billed){.start_ms = start_ms, .end_ms = end_ms};
    arena_init(&b->arena, NULL);
    strmap_init(&b->items);
}

void billed_deinit(struct billed *b)
{
    strmap_deinit(&b->items);
    arena_deinit(&b->arena);
}

enum billed_category billed_category_of(struct slice name)
{
    static const char *const names[BILLED_CATEGORIES] = {"", "purchase", "tax", "credit"};
    enum billed_category c = BILLED_CREDIT;

    while (c > BILLED_USE && !slice_ieq(name, slice_str(names[c]))) {
        c--;
    }
    return c;
}

bool billed_set_currency(struct billed *b, struct slice code)
{
    bool is_code = code.n == sizeof b->currency - 1;

    for (size_t i = 0; is_code && i < code.n; i++) {
        is_code = isalpha((uint8_t)code.p[i]);
        b->currency[i] = (char)toupper((uint8_t)code.p[i]);
    }
    if (!is_code || slice_ieq(code, SLICE("USD"))) {
        b->currency[0] = 0;
    }
    return is_code;
}

i128 billed_to_pusd(const struct billed *b, i128 amount)
{
    return b->currency[0] != 0 ? exact_scale(amount, b->rate, BILLED_RATE_ONE) : amount;
}

unsigned billed_day(const struct billed *b, int64_t ms)
{
    const i128 inside_ms = i128_max(b->start_ms, i128_min(ms, b->end_ms - 1));

    return (unsigned)MIN(inside_ms / BILLED_DAY_MS - b->start_ms / BILLED_DAY_MS, BILLED_DAYS - 1);
}

static struct slice billed_shorten(struct slice name)
{
    return name.n > 0 ? utf8_cut(name, BILLED_NAME_BYTES_MAX) : SLICE("");
}

static struct billed_item *billed_find(struct billed *b, const struct billed_item *like)
{
    char key[5 + 2 * BILLED_NAME_BYTES_MAX] = {(char)like->day, (char)like->tier, (char)like->kind,
                                               (char)like->category, (char)like->model.n};
    const char *end = slice_put(slice_put(key + 5, like->model), like->api_key);
    const struct slice id = slice_of(key, (size_t)(end - key));
    struct billed_item *item = strmap_get(&b->items, id);

    if (item == NULL && b->items.n_live < BILLED_ITEMS_MAX) {
        item = arena_dup(&b->arena, like, sizeof *like);
        item->model = arena_slice(&b->arena, like->model);
        item->api_key = arena_slice(&b->arena, like->api_key);
        item->tokens = item->pusd = 0;
        (void)strmap_put(&b->items, id, item);
    }
    return item;
}

int billed_add(struct billed *b, const struct billed_item *item, struct errmsg *err)
{
    struct billed_item like = *item, *sum;

    ASSERT(item->day < BILLED_DAYS);
    like.model = billed_shorten(item->model);
    like.api_key = billed_shorten(item->api_key);
    if (item->pusd < 0 || item->tokens < 0 || item->category != BILLED_USE) {
        like.kind = SKU_EXTRA;
    }
    like.tokens = like.kind < SKU_TOKEN_KINDS ? item->tokens : 0;
    if (like.tokens == 0 && like.pusd == 0) {
        return 0;
    }
    b->gross_pusd += exact_abs(like.pusd);
    b->gross_tokens += like.tokens;
    if (b->gross_pusd > EXACT_PUSD_MAX || b->gross_tokens > EXACT_TOKENS_MAX) {
        errmsg_set(err, "the bill exceeds a billion dollars or a quadrillion tokens");
        return Q_ETOOBIG;
    }
    sum = billed_find(b, &like);
    if (sum == NULL) {
        errmsg_set(err, "the bill has more than %d different items; limit it with --project",
                   BILLED_ITEMS_MAX);
        return Q_ETOOBIG;
    }
    sum->is_uncounted = sum->is_uncounted || like.is_uncounted;
    sum->tokens += like.tokens;
    sum->pusd += like.pusd;
    b->pusd += like.pusd;
    if (like.pusd != 0 && like.day >= b->n_days_covered) {
        b->n_days_covered = like.day + 1;
    }
    return 0;
}

void billed_note(struct billed *b, const char *text)
{
    ASSERT(b->n_notes < BILLED_NOTES_MAX);
    b->notes[b->n_notes++] = text;
}

struct billed_item *billed_next(const struct billed *b, size_t *cursor)
{
    const struct strmap_entry *e = strmap_next(&b->items, cursor);

    return e != NULL ? e->value : NULL;
}
