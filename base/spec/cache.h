/* Answers that a route gives again. */
#ifndef BASE_SPEC_CACHE_H_
#define BASE_SPEC_CACHE_H_

#include "base/spec/field.h"

struct spec_cache {
    bool on;
    uint64_t ttl_ms;
    enum { SPEC_SCOPE_KEY, SPEC_SCOPE_USER, SPEC_SCOPE_TEAM, SPEC_SCOPE_ORG } scope;
    int64_t variants;
    bool tools;
    int64_t purged; /* What was answered under another number is not used. */
    /* Also the answer to a question like it; @embeddings "": no. */
    struct slice embeddings, verify;
    int64_t min_similarity; /* In ten thousandths. */
    uint64_t similar_ms;
    bool shadow;
};

#ifdef SPEC_TABLES
static const struct field cache_similar_rows[] = {
    {"embeddings", FIELD_TEXT, FIELD_REQUIRED | FIELD_FILLED, FIELD_AT(spec_cache, embeddings), 256,
     .doc =
         "Who makes the embeddings of questions: a route, or provider/model; paid as the request "
         "is."},
    {"min_similarity", FIELD_DECIMAL, FIELD_FILLED, FIELD_AT(spec_cache, min_similarity), 10000,
     .decimals = 4, .otherwise = "0.92",
     .doc = "How alike two questions must be, up to 1; try it with shadow first."},
    {"verify", FIELD_TEXT, FIELD_FILLED, FIELD_AT(spec_cache, verify), 256,
     .doc = "A model that is asked whether both questions have the same answer."},
    {"timeout", FIELD_DURATION, FIELD_FILLED, FIELD_AT(spec_cache, similar_ms), 60000,
     .otherwise = "500ms", .doc = "Who takes longer is not waited for: the request is asked anew."},
    {"shadow", FIELD_BOOL, FIELD_AT(spec_cache, shadow), .otherwise = "false",
     .doc = "Gives nothing: the log has what would have been given, beside the real answer."},
};
static const struct field_table cache_similar_table = {
    .doc = "Also gives the answer to a question that is like the new one.",
    FIELD_ROWS(cache_similar_rows)};

/* Its members are those of the cache itself. */
static void cache_read_similar(struct field_reader *r, const struct field_at *at,
                               const struct field *f, yyjson_val *v, void *to)
{
    field_read(r, at, f->table, v, to);
}

static const struct field cache_rows[] = {
    {"ttl", FIELD_DURATION, FIELD_FILLED, FIELD_AT(spec_cache, ttl_ms), 31ll * 86400000,
     .otherwise = "5m", .doc = "How long an answer is given again."},
    {"scope", FIELD_WORD, FIELD_AT(spec_cache, scope), .values = "key user team org",
     .otherwise = "key",
     .doc = "Who gets the answer to another's request: all with that key, or of that user, team or "
            "org."},
    {"variants", FIELD_COUNT, FIELD_FILLED, FIELD_AT(spec_cache, variants), 100, .otherwise = "1",
     .doc = "So many answers to the same request are kept, and one is drawn."},
    {"tools", FIELD_BOOL, FIELD_AT(spec_cache, tools), .otherwise = "false",
     .doc = "Also answers that call tools: who gets one again calls them again."},
    {"purged", FIELD_COUNT, FIELD_AT(spec_cache, purged), INT64_MAX, .otherwise = "0",
     .doc = "Another number makes all answers so far unused: `quoratectl cache purge`."},
    {"similar", FIELD_OBJECT, .read = cache_read_similar, .table = &cache_similar_table,
     .doc = "Questions that are only alike; without it the request must be the same."},
};
static const struct field_table cache_table = {
    .doc = "The answer to a request is given again to the same request; {}: as by default.",
    FIELD_ROWS(cache_rows)};

/* Of a struct that has it as `cache`, at f->at. */
static void cache_read(struct field_reader *r, const struct field_at *at, const struct field *f,
                       yyjson_val *v, void *to)
{
    struct spec_cache *c = (void *)((char *)to + f->at);

    field_read(r, at, f->table, v, c);
    c->on = true;
}
#endif

#endif /* BASE_SPEC_CACHE_H_ */
