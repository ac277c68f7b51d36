/* The pieces are stretched to the reported number of tokens, and laid over the buckets in the order
 * of a prompt. Every share is the difference of two running totals, so rounding loses nothing. */
#include "node/telemetry/parts/divide.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/money.h"

/* No tokenizer differs from the estimate by this factor, so the prompt has something else. */
#define DIVIDE_STRETCH_MAX          4
#define DIVIDE_STRETCH_BESIDE_MEDIA 2 /* An image is the likelier cause of more. */
#define DIVIDE_PARTS_MAX            (2 * OUTLINE_NAMES_MAX + 2 * PART_KIND_N_)
#define DIVIDE_DEFERRED_MAX         1024
#define DIVIDE_CALLS_BACK           256 /* How far a result looks for its call. */

static const enum usage_bucket divide_order[] = {BUCKET_CACHE_READ_EXPLICIT, BUCKET_CACHE_READ,
                                                 BUCKET_CACHE_WRITE_LONG, BUCKET_CACHE_WRITE,
                                                 BUCKET_INPUT};

/* Spreads `whole` evenly over `units`. A share then costs two multiplications, and no division. */
struct divide_rate {
    uint64_t whole, units;
    uint64_t each, fraction; /* For one unit; the fraction is in 2^-64, and rounded up. */
};

/* A name of the outline, and what has been looked up for it. */
struct divide_name {
    struct slice text;
    struct part *parts[PART_KIND_N_];
    size_t n_noted; /* So many parts know that this tool has been called. */
};
enum { DIVIDE_NAME_NONE, DIVIDE_NAME_LOST, DIVIDE_NAME_FIRST };

struct division {
    const struct outline *outline;
    const struct outline_piece *pieces;
    size_t n_pieces;
    const struct divide_bill *bill;
    uint64_t pusd[BUCKET_N_][PART_PRICES_N_];
    uint64_t tokens;   /* Of the buckets in divide_order. */
    bool counts_media; /* The provider has counted the media apart. */
    struct divide_stretch {
        struct divide_rate rate;   /* The tokens for the estimate. */
        uint64_t estimate, tokens; /* Running totals. */
    } text, media;
    size_t hidden_at;
    size_t next_bucket; /* In divide_order. */
    struct divide_bucket {
        struct divide_rate rates[PART_PRICES_N_];
        uint64_t tokens, pusd[PART_PRICES_N_]; /* Running totals. */
    } bucket;
    struct divide_name *names;
    size_t n;
    struct part *parts;
};

static uint64_t divide_share(uint64_t whole, i128 part, i128 of)
{
    return part >= of ? whole : (uint64_t)(whole * part / of);
}

static struct divide_rate divide_rate_of(uint64_t whole, uint64_t units)
{
    struct divide_rate r = {.whole = whole, .units = units};

    if (units > 0) {
        r.each = whole / units;
        r.fraction = (uint64_t)((((unsigned __int128)(whole % units) << 64) + units - 1) / units);
    }
    return r;
}

/* It equals divide_share() for up to 2^32 units, and never exceeds the whole. */
static inline uint64_t divide_at_rate(const struct divide_rate *r, uint64_t units)
{
    return units >= r->units
               ? r->whole
               : units * r->each + (uint64_t)((unsigned __int128)units * r->fraction >> 64);
}

static struct part *divide_part(struct division *d, enum part_kind kind, struct slice name)
{
    for (struct part *p = d->parts; p < d->parts + d->n; p++) {
        if (p->kind == kind && slice_eq(p->name, name)) {
            return p;
        }
    }
    ASSERT(d->n < DIVIDE_PARTS_MAX);
    d->parts[d->n] = (struct part){.kind = kind, .name = name};
    return &d->parts[d->n++];
}

static void divide_add(struct part *to, uint64_t tokens, const uint64_t pusd[PART_PRICES_N_])
{
    to->tokens += tokens;
    to->pusd[PART_COST] += pusd[PART_COST];
    to->pusd[PART_CHARGED] += pusd[PART_CHARGED];
}

/* --- buckets --- */

static void divide_price_buckets(struct division *d, enum part_prices prices)
{
    const struct divide_amount *a = &d->bill->amounts[prices];
    i128 all = 0, sum = 0;
    uint64_t done = 0;

    for (size_t b = 0; b < BUCKET_N_; b++) {
        all += d->bill->tokens[b] > 0 ? a->weights[b] : 0;
    }
    for (size_t b = 0; b < BUCKET_N_ && all > 0 && all <= INT64_MAX; b++) {
        sum += d->bill->tokens[b] > 0 ? a->weights[b] : 0;
        d->pusd[b][prices] = divide_share(a->pusd, sum, all) - done;
        done += d->pusd[b][prices];
    }
    divide_part(d, PART_UNDIVIDED, SLICE(""))->pusd[prices] = a->pusd - done;
}

/* Output, and media that the provider counts apart, need no estimate. */
static void divide_known(struct division *d)
{
    for (enum usage_bucket b = 0; b < BUCKET_N_; b++) {
        enum part_kind kind = b == BUCKET_REASONING ? PART_REASONING : PART_ANSWER;
        bool is_text = false;

        for (size_t i = 0; i < ARRAY_LEN(divide_order); i++) {
            is_text = is_text || divide_order[i] == b;
        }
        if (is_text) {
            d->tokens += d->bill->tokens[b];
        } else if (d->bill->tokens[b] > 0) {
            kind = b < BUCKET_OUTPUT ? PART_MEDIA : kind;
            d->counts_media = d->counts_media || kind == PART_MEDIA;
            divide_add(divide_part(d, kind, SLICE("")), d->bill->tokens[b], d->pusd[b]);
        }
    }
}

/* --- the prompt --- */

/* A reference has the tokens of its deferred definition, which has none itself. */
static inline uint64_t divide_estimate(const struct division *d, const struct outline_piece *p)
{
    if ((p->flags & OUTLINE_DEFERRED) != 0) {
        return 0;
    }
    for (size_t i = 0;
         p->kind == PART_DEFINITIONS && p->id != 0 && i < d->n_pieces && i < DIVIDE_DEFERRED_MAX;
         i++) {
        const struct outline_piece *tool = &d->pieces[i];
        if ((tool->flags & OUTLINE_DEFERRED) != 0 && tool->id == p->id && tool->name == p->name) {
            return tool->tokens;
        }
    }
    return p->tokens;
}

/* Decides how many tokens the text and the media get. The rest is not divided. */
static void divide_stretch(struct division *d)
{
    enum divide_hidden hidden = d->bill->hidden;
    uint64_t text = 0, media = 0;
    bool has_unsized = false;

    for (size_t i = 0; i < d->n_pieces; i++) {
        const struct outline_piece *p = &d->pieces[i];
        *(p->kind == PART_MEDIA ? &media : &text) += divide_estimate(d, p);
        has_unsized = has_unsized || (p->flags & OUTLINE_UNSIZED) != 0;
        if ((p->flags & OUTLINE_UNSIZED) != 0 && p->kind == PART_DEFINITIONS &&
            hidden == DIVIDE_HIDDEN_NONE) {
            hidden = DIVIDE_HIDDEN_AFTER;
        }
        d->hidden_at +=
            d->hidden_at == i && (p->kind <= PART_SYSTEM || hidden == DIVIDE_HIDDEN_AFTER);
    }
    d->text.rate.units = text;
    d->media.rate.units = media = d->counts_media ? 0 : media;
    if (d->tokens <= text + media) {
        text = divide_share(d->tokens, text, text + media);
        media = d->tokens - text;
    } else if (hidden == DIVIDE_HIDDEN_NONE && media > 0 &&
               (has_unsized || d->tokens - media > text * DIVIDE_STRETCH_BESIDE_MEDIA)) {
        media = d->tokens - text;
    } else if (hidden == DIVIDE_HIDDEN_NONE && d->tokens - media <= text * DIVIDE_STRETCH_MAX) {
        text = d->tokens - media;
    }
    d->text.rate = divide_rate_of(text, d->text.rate.units);
    d->media.rate = divide_rate_of(media, d->media.rate.units);
}

static uint64_t divide_next_tokens(struct division *d, const struct outline_piece *p)
{
    struct divide_stretch *s = p->kind == PART_MEDIA ? &d->media : &d->text;
    const uint64_t before = s->tokens;

    s->estimate += divide_estimate(d, p);
    s->tokens = divide_at_rate(&s->rate, s->estimate);
    return s->tokens - before;
}

static void divide_open_bucket(struct division *d)
{
    enum usage_bucket b;

    ASSERT(d->next_bucket < ARRAY_LEN(divide_order));
    b = divide_order[d->next_bucket++];
    d->bucket = (struct divide_bucket){.tokens = 0};
    for (size_t k = 0; k < PART_PRICES_N_; k++) {
        d->bucket.rates[k] = divide_rate_of(d->pusd[b][k], d->bill->tokens[b]);
    }
}

/* Gives the next @tokens of the prompt to @to. */
static void divide_take(struct division *d, uint64_t tokens, uint64_t age, struct part *to)
{
    struct divide_bucket *b = &d->bucket;
    uint64_t pusd[PART_PRICES_N_] = {0};

    for (uint64_t left = tokens;; divide_open_bucket(d)) {
        const uint64_t room = b->rates[PART_COST].units - b->tokens, n = left < room ? left : room;

        b->tokens += n;
        for (size_t k = 0; k < PART_PRICES_N_; k++) {
            const uint64_t total = divide_at_rate(&b->rates[k], b->tokens);
            pusd[k] += total - b->pusd[k];
            b->pusd[k] = total;
        }
        left -= n;
        if (left == 0) {
            break;
        }
    }
    divide_add(to, tokens, pusd);
    if (to->kind == PART_RESULTS && tokens > PART_LARGE_TOKENS) {
        for (size_t k = 0; k < PART_PRICES_N_; k++) {
            to->excess_pusd[k] += divide_share(pusd[k], tokens - PART_LARGE_TOKENS, tokens);
        }
        to->age = age > to->age ? age : to->age;
    }
}

static bool divide_is_call(const struct division *d, size_t i)
{
    return (d->pieces[i].flags & OUTLINE_CALL) != 0;
}

static bool divide_starts_turn(const struct division *d, size_t i)
{
    return (d->pieces[i].flags & ~(i > 0 ? d->pieces[i - 1].flags : 0u) & OUTLINE_REPLY) != 0;
}

/* A result without a name has that of the nearest call with its id. */
static struct divide_name *divide_name(const struct division *d, size_t i)
{
    const struct outline_piece *p = &d->pieces[i];
    const struct outline_name *all = (const void *)d->outline->names.p, *name;
    uint32_t hash = p->name;

    for (size_t k = i;
         hash == 0 && p->kind == PART_RESULTS && i - k < DIVIDE_CALLS_BACK && k-- > 0;) {
        hash = divide_is_call(d, k) && d->pieces[k].id == p->id ? d->pieces[k].name : 0;
    }
    if (hash == 0) {
        return &d->names[DIVIDE_NAME_NONE];
    }
    name = outline_find(d->outline, hash);
    return &d->names[name != NULL ? DIVIDE_NAME_FIRST + (name - all) : DIVIDE_NAME_LOST];
}

static void divide_init_names(struct division *d)
{
    const struct outline_name *all = (const void *)d->outline->names.p;

    d->names[DIVIDE_NAME_NONE] = (struct divide_name){.text = SLICE("")};
    d->names[DIVIDE_NAME_LOST] = (struct divide_name){.text = SLICE(PART_OTHER)};
    for (size_t i = 0; i < d->outline->names.n / sizeof *all; i++) {
        d->names[DIVIDE_NAME_FIRST + i] = (struct divide_name){.text = {all[i].text, all[i].n}};
    }
}

static struct part *divide_named_part(struct division *d, enum part_kind kind,
                                      struct divide_name *name)
{
    if (name->parts[kind] == NULL) {
        name->parts[kind] = divide_part(d, kind, name->text);
    }
    return name->parts[kind];
}

/* A call may have gone to any server if its name is lost, or only its result is in the prompt. */
static void divide_note_call(struct division *d, struct divide_name *name)
{
    const struct slice tool = name->text;

    while (name->n_noted < d->n) {
        struct part *p = &d->parts[name->n_noted++];
        if (p->kind == PART_DEFINITIONS && slice_eq(p->name, part_server_of(tool))) {
            p->calls = PART_CALLS_SOME;
        } else if (p->calls != PART_CALLS_SOME &&
                   (tool.n == 0 || slice_eq(tool, SLICE(PART_OTHER)))) {
            p->calls = PART_CALLS_UNKNOWN;
        }
    }
}

static void divide_prompt(struct division *d)
{
    uint64_t age = 0;
    bool has_reply;

    for (size_t i = 0; i < d->n_pieces; i++) {
        age += divide_starts_turn(d, i);
    }
    has_reply = age > 0;
    for (size_t i = 0;; i++) {
        struct divide_name *name;

        if (i == d->hidden_at) {
            divide_take(d, d->tokens - d->text.rate.whole - d->media.rate.whole, 0,
                        divide_part(d, PART_UNDIVIDED, SLICE("")));
        }
        if (i == d->n_pieces) {
            break;
        }
        name = divide_name(d, i);
        age -= divide_starts_turn(d, i);
        if (divide_is_call(d, i) || d->pieces[i].kind == PART_RESULTS) {
            divide_note_call(d, name);
        }
        name = divide_is_call(d, i) ? &d->names[DIVIDE_NAME_NONE] : name;
        divide_take(d, divide_next_tokens(d, &d->pieces[i]), age,
                    divide_named_part(d, (enum part_kind)d->pieces[i].kind, name));
    }
    for (struct part *p = d->parts; p < d->parts + d->n && has_reply; p++) {
        p->calls = p->calls == PART_CALLS_UNSEEN ? PART_CALLS_NONE : p->calls;
    }
}

/* --- the result --- */

/* The amount charged decides, so that the order reveals nothing of our cost. */
static int divide_compare(const void *a, const void *b)
{
    const struct part *x = a, *y = b;

    if (x->pusd[PART_CHARGED] != y->pusd[PART_CHARGED]) {
        return x->pusd[PART_CHARGED] > y->pusd[PART_CHARGED] ? -1 : 1;
    }
    return (x->tokens < y->tokens) - (x->tokens > y->tokens);
}

static void divide_finish(struct division *d, struct parts *ret)
{
    struct part sum = {.tokens = 0};
    size_t n_named = 0;

    qsort(d->parts, d->n, sizeof *d->parts, divide_compare);
    for (struct part *p = d->parts; p < d->parts + d->n; p++) {
        if (p->name.n > 0 && !slice_eq(p->name, SLICE(PART_OTHER)) && ++n_named > PART_NAMED_MAX) {
            divide_add(divide_part(d, p->kind, SLICE(PART_OTHER)), p->tokens, p->pusd);
            p->tokens = 0;
        }
    }
    ret->n = 0;
    for (const struct part *p = d->parts; p < d->parts + d->n; p++) {
        if (p->tokens > 0 || p->kind == PART_UNDIVIDED) {
            divide_add(&sum, p->tokens, p->pusd);
        }
        if (p->tokens > 0 && p->kind != PART_UNDIVIDED) {
            ret->v[ret->n++] = *p;
        }
    }
    ASSERT(sum.pusd[PART_COST] == d->bill->amounts[PART_COST].pusd);
    ASSERT(sum.pusd[PART_CHARGED] == d->bill->amounts[PART_CHARGED].pusd);
}

void divide_write(const struct outline *o, const struct divide_bill *bill, struct buf *out)
{
    struct part space[DIVIDE_PARTS_MAX];
    struct divide_name names[DIVIDE_NAME_FIRST + OUTLINE_NAMES_MAX];
    struct division d = {.outline = o, .bill = bill, .names = names, .parts = space};
    struct parts parts;

    d.pieces = outline_pieces(o, &d.n_pieces);
    d.n_pieces = o->pieces.full ? 0 : d.n_pieces;
    divide_price_buckets(&d, PART_COST);
    divide_price_buckets(&d, PART_CHARGED);
    divide_known(&d);
    divide_stretch(&d);
    divide_init_names(&d);
    divide_prompt(&d);
    divide_finish(&d, &parts);
    parts_write(&parts, out);
}
