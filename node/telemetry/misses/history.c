/* A turn is filed under several keys, each of which survives another kind of change. A key leads
 * only to the latest turn that has it, so a search takes bounded time. A turn that has lost all its
 * keys to later ones is forgotten. */
#include "node/telemetry/misses/history.h"

#include "base/list.h"
#include "base/mem.h"
#include "base/metrics.h"
#include "node/telemetry/misses/cause.h"

#define HISTORY_BUCKETS    (1u << 17)
#define HISTORY_READ_SLOTS (1u << 14)
#define HISTORY_LOOKBACK   128 /* How many messages a turn may add. */
/* Two new conversations may differ slightly by chance. So many in a row have a cause. */
#define HISTORY_VARIANTS_MIN 3

enum history_key {
    KEY_PROMPT,       /* The tools, the system prompt and the messages. */
    KEY_MESSAGES,     /* The messages alone. */
    KEY_LAST_TWO,     /* The tools, the system prompt and the last two messages; */
    KEY_LAST,         /* or the last one; */
    KEY_ALL_BUT_LAST, /* or all but that; */
    KEY_HEAD,         /* or none. */
    KEY_SYSTEM_START, /* The tools in any order, and one end of the system prompt. */
    KEY_SYSTEM_END,
    KEY_REQUEST,
    KEY_N_
};

struct history_entry {
    struct history_link {
        struct history_link *next;
        uint64_t key; /* Its remainder by 16 is the enum history_key. */
    } links[KEY_N_];
    struct list link;
    struct turn *turn;
    unsigned n_keys;   /* How many of its links are in the table. */
    unsigned variants; /* How many requests in a row, up to this one, had a head of their own. */
};

struct history {
    size_t bytes, bytes_max;
    struct list entries; /* The oldest comes first. */
    struct history_link *buckets[HISTORY_BUCKETS];
    /* When a prompt with the same beginning last read from the same cache. A collision can only
     * hide a write that was never read. */
    uint64_t read_ms[HISTORY_READ_SLOTS];
};

/* --- the table --- */

static uint64_t history_key(enum history_key kind, uint64_t a, uint64_t b)
{
    return turn_mix(a, b) / 16 * 16 + kind;
}

static size_t history_bucket(uint64_t key)
{
    return (key / 16 + key % 16) % HISTORY_BUCKETS;
}

static struct history_entry *history_entry_of(struct history_link *l)
{
    return l != NULL ? (struct history_entry *)(void *)(l - l->key % 16) : NULL;
}

static struct history_entry *history_get(const struct history *h, uint64_t key)
{
    struct history_link *l = h->buckets[history_bucket(key)];

    while (l != NULL && l->key != key) {
        l = l->next;
    }
    return history_entry_of(l);
}

/* Removes the link with @key, unless @only is another one. @only may be NULL. Returns the entry
 * that lost the link, or NULL. */
static struct history_entry *history_unlink(struct history *h, uint64_t key,
                                            const struct history_link *only)
{
    struct history_link **at = &h->buckets[history_bucket(key)], *l;

    while ((l = *at) != NULL && l->key != key) {
        at = &l->next;
    }
    if (l == NULL || (only != NULL && l != only)) {
        return NULL;
    }
    *at = l->next;
    return history_entry_of(l);
}

static void history_remove(struct history *h, struct history_entry *e)
{
    for (size_t k = 0; k < KEY_N_; k++) {
        (void)history_unlink(h, e->links[k].key, &e->links[k]);
    }
    list_remove(&e->link);
    h->bytes -= sizeof *e + turn_size(e->turn);
    metric_add(METRIC_memory_turns_bytes, -(int64_t)(sizeof *e + turn_size(e->turn)));
    mem_free(e->turn);
    mem_free(e);
}

static void history_insert(struct history *h, struct history_entry *e)
{
    /* Only a write to the cache is looked up by its request, which is the last key. */
    e->n_keys = e->turn->facts.written_tokens > 0 ? KEY_N_ : KEY_REQUEST;
    for (struct history_link *l = e->links; l < e->links + e->n_keys; l++) {
        struct history_entry *older = history_unlink(h, l->key, NULL);

        if (older != NULL && --older->n_keys == 0) {
            history_remove(h, older);
        }
        l->next = h->buckets[history_bucket(l->key)];
        h->buckets[history_bucket(l->key)] = l;
    }
    list_push_back(&h->entries, &e->link);
    h->bytes += sizeof *e + turn_size(e->turn);
    metric_add(METRIC_memory_turns_bytes, (int64_t)(sizeof *e + turn_size(e->turn)));
    while (h->bytes > h->bytes_max) {
        history_remove(h, LIST_FIRST(&h->entries, struct history_entry, link));
    }
}

struct history *history_new(size_t bytes_max)
{
    struct history *h = mem_zalloc(sizeof *h);

    h->bytes_max = bytes_max;
    list_init(&h->entries);
    return h;
}

void history_free(struct history *h)
{
    while (h != NULL && !list_empty(&h->entries)) {
        history_remove(h, LIST_FIRST(&h->entries, struct history_entry, link));
    }
    mem_free(h);
}

/* --- the keys of a turn --- */

struct history_search {
    const struct turn *turn;
    uint64_t head;        /* The team, the tools and the system prompt. */
    uint64_t caller;      /* The team and the caller. */
    uint64_t caller_head; /* Both. */
    uint64_t tool_set;    /* The caller, and the tools in any order. */
    size_t n;
    uint64_t chains[HISTORY_LOOKBACK + 1]; /* Of all messages but the last i, for each i below n. */
};

static void history_search_init(struct history_search *s, const struct turn *t)
{
    uint64_t chain = 0, sum = 0;

    s->turn = t;
    s->head = turn_mix(t->facts.team, t->n_tools);
    for (size_t i = 0; i < turn_n_head(t); i++) {
        s->head = turn_mix(s->head, t->blocks[i].id);
        sum += i < t->n_tools ? t->blocks[i].id : 0;
    }
    s->caller = turn_mix(t->facts.team, t->facts.caller);
    s->caller_head = turn_mix(s->caller, s->head);
    s->tool_set = turn_mix(s->caller, sum);
    s->n = t->n_messages < ARRAY_LEN(s->chains) ? t->n_messages : ARRAY_LEN(s->chains);
    for (size_t i = 0; i < t->n_messages; i++) {
        chain = turn_mix(chain, turn_messages(t)[i].id);
        if (t->n_messages - 1 - i < s->n) {
            s->chains[t->n_messages - 1 - i] = chain;
        }
    }
}

static uint64_t history_request_key(const struct turn_facts *f)
{
    return history_key(KEY_REQUEST, f->team, slice_hash(slice_str(f->id), 0));
}

/* Returns the key that the turn would have without its last @back messages. */
static uint64_t history_key_of(const struct history_search *s, enum history_key kind, size_t back)
{
    const struct turn *t = s->turn;
    const size_t last = t->n_messages - 1 - back;
    const uint64_t last_id = turn_messages(t)[last].id;

    switch (kind) {
    case KEY_PROMPT:
        return history_key(kind, s->head, s->chains[back]);
    case KEY_MESSAGES:
        return history_key(kind, s->caller, s->chains[back]);
    case KEY_LAST_TWO:
        return history_key(kind, s->caller_head,
                           last_id << 32 | (last > 0 ? turn_messages(t)[last - 1].id : 0));
    case KEY_LAST:
        return history_key(kind, s->caller_head, last_id);
    case KEY_ALL_BUT_LAST:
        return history_key(kind, s->caller_head, back + 1 < s->n ? s->chains[back + 1] : 0);
    case KEY_HEAD:
        return history_key(kind, s->head, 0);
    case KEY_SYSTEM_START:
        return history_key(kind, s->tool_set, t->system_start);
    case KEY_SYSTEM_END:
        return history_key(kind, s->tool_set, t->system_end);
    case KEY_REQUEST:
    case KEY_N_:
        break;
    }
    return history_request_key(&t->facts);
}

static struct history_entry *history_find(const struct history *h, const struct history_search *s,
                                          enum history_key kind, size_t back)
{
    return history_get(h, history_key_of(s, kind, back));
}

/* --- finding the earlier turn --- */

/* A request that was sent before another's response began cannot have read its cache. */
static bool history_precedes(const struct history_entry *e, const struct turn *t)
{
    return e != NULL && e->turn->facts.ready_ms <= t->facts.sent_ms;
}

/* An unchanged prompt is the better match, because another conversation may have the same
 * messages so far. */
static struct history_entry *history_continued(const struct history *h,
                                               const struct history_search *s)
{
    for (enum history_key kind = KEY_PROMPT; kind <= KEY_MESSAGES; kind++) {
        /* A turn of its own conversation counts before an equal turn of another one. */
        for (size_t i = 1; i <= s->n; i++) {
            const size_t back = i % s->n;
            struct history_entry *e = history_find(h, s, kind, back);
            if (e != NULL && (back > 0 || history_precedes(e, s->turn)) &&
                cause_is_same_agent(e->turn, s->turn)) {
                return e;
            }
        }
    }
    return NULL;
}

static struct history_entry *history_edited(const struct history *h, const struct history_search *s)
{
    for (size_t back = 0; back < s->n; back++) {
        for (enum history_key kind = KEY_LAST_TWO; kind <= KEY_ALL_BUT_LAST; kind++) {
            struct history_entry *e = history_find(h, s, kind, back);
            if (e != NULL && (back > 0 || history_precedes(e, s->turn)) &&
                cause_is_edit(e->turn, s->turn)) {
                return e;
            }
        }
    }
    return NULL;
}

static struct history_entry *history_varied(const struct history *h, const struct history_search *s)
{
    for (enum history_key kind = KEY_SYSTEM_START; kind <= KEY_SYSTEM_END; kind++) {
        struct history_entry *e = history_find(h, s, kind, 0);
        if (e != NULL && cause_has_similar_system(e->turn, s->turn)) {
            return e;
        }
    }
    return NULL;
}

/* Judges a request that begins a conversation, or is a single question. */
static void history_judge_new(const struct history *h, const struct history_search *s,
                              struct history_entry *new, struct turn_verdict *ret)
{
    const struct history_entry *e = history_find(h, s, KEY_HEAD, 0);

    if (e != NULL) {
        cause_find(e->turn, s->turn, RELATION_SHARES, ret);
        return;
    }
    e = history_varied(h, s);
    new->variants = e != NULL ? e->variants + 1 : 1;
    if (new->variants >= HISTORY_VARIANTS_MIN &&history_precedes(e, s->turn)) {
        cause_find(e->turn, s->turn, RELATION_VARIES, ret);
    }
    if (ret->cause != CAUSE_SYSTEM_CHANGED && ret->cause != CAUSE_TOOLS_CHANGED) {
        *ret = (struct turn_verdict){.cause = CAUSE_NONE};
    }
}

static size_t history_read_slot(const struct turn *t)
{
    const struct turn_facts *f = &t->facts;
    const uint64_t cache = turn_mix(turn_mix(turn_mix(f->team, f->provider), f->model), f->account);

    /* A mark may lie within the first message, so that is no common beginning. */
    return turn_mix(cache, turn_n_head(t) > 0 ? t->blocks[0].id : 0) % HISTORY_READ_SLOTS;
}

void history_add(struct history *h, struct turn *t, struct turn_verdict *ret)
{
    struct history_entry *new = mem_zalloc(sizeof *new), *earlier;
    enum cause_relation relation = RELATION_CONTINUES;
    struct history_search s;

    *ret = (struct turn_verdict){.cause = CAUSE_NONE};
    history_search_init(&s, t);
    earlier = history_continued(h, &s);
    if (earlier == NULL) {
        earlier = history_edited(h, &s);
        relation = RELATION_EDITS;
    }
    if (earlier != NULL) {
        cause_find(earlier->turn, t, relation, ret);
        history_remove(h, earlier);
    } else {
        history_judge_new(h, &s, new, ret);
    }
    if (t->facts.read_tokens > 0) {
        h->read_ms[history_read_slot(t)] = t->facts.sent_ms;
    }
    new->turn = t;
    for (enum history_key kind = 0; kind < KEY_N_; kind++) {
        new->links[kind].key = history_key_of(&s, kind, 0);
    }
    history_insert(h, new);
}

/* A turn that another one has continued is no longer in the table. */
bool history_is_unread(const struct history *h, const struct turn_facts *facts)
{
    const struct history_entry *e = history_get(h, history_request_key(facts));

    return e != NULL && h->read_ms[history_read_slot(e->turn)] < e->turn->facts.sent_ms;
}
