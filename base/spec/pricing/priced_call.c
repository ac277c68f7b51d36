#include "base/spec/pricing/priced_call.h"

#include <ctype.h>
#include <string.h>

#include "base/text/split.h"

/* Endpoints whose cost depends on the request, at vendors and self-hosted servers. */
static const char priced_model_paths[] =
    "*/completions */completion */v1/messages* */v1/complete */responses */responses/* "
    "*/embeddings "
    "*/embedding */embed */rerank */reranking */moderations */decisions */images/generations "
    "*/images/edits */images/variations */audio/speech */audio/transcriptions */audio/translations "
    "*/v1/videos */videos/*/remix */realtime */realtime/* */batches */interactions */v1/chat "
    "*/v2/chat */api/chat */api/generate */generate_stream */infill */threads/*runs "
    "*/fine_tuning/jobs /generate */v1/generate */invocations /pooling */v1/pooling /score "
    "*/v1/score /classify */v1/classify */v1/conversations */v1/conversations/* */v1/ocr "
    "*generatecontent *embedcontent* *:*predict* */model/*/invoke* */model/*/converse*";

const char *priced_call_method(const struct spec_priced_call *c)
{
    static const char *const names[] = {"GET", "POST", "PUT", "PATCH", "DELETE"};

    return names[c->method];
}

struct slice priced_call_below(struct slice base, struct slice path)
{
    return slice_starts(path, base) && path.n > base.n && path.p[base.n] == '/'
               ? slice_of(path.p + base.n, path.n - base.n)
               : path;
}

static struct slice priced_base_path(struct slice url)
{
    size_t at = slice_search(url, SLICE("://"));

    if (url.n == 0) {
        return SLICE("");
    }
    for (at = at < url.n ? at + 3 : url.n; at < url.n && url.p[at] != '/'; at++) {
    }
    return slice_of(url.p + at, url.n - at - (at < url.n && slice_ends(url, SLICE("/"))));
}

/* A server may read any other path as a different one. */
static bool priced_path_is_plain(struct slice path)
{
    bool is = slice_starts(path, SLICE("/")) && !slice_ends(path, SLICE(".")) &&
              !slice_ends(path, SLICE("/")) && slice_search(path, SLICE("..")) == path.n &&
              slice_search(path, SLICE("//")) == path.n &&
              slice_search(path, SLICE("/./")) == path.n;

    for (size_t i = 0; i < path.n && is; i++) {
        is = isalnum((unsigned char)path.p[i]) ||
             (path.p[i] != 0 && strchr("/-._~:@=,", path.p[i]) != NULL);
    }
    return is;
}

const char *priced_call_path_fault(struct arena *a, struct slice base_url, struct slice path)
{
    const struct slice base = priced_base_path(base_url);
    char *whole = arena_strdup(a, slice_str(arena_join(a, base, priced_call_below(base, path))));

    if (path.n > PRICED_CALL_PATH_BYTES || !priced_path_is_plain(path)) {
        return "expected one exact path such as \"/search\", without a wildcard, query, escape, "
               "dot segment or final slash";
    }
    for (char *p = whole; *p != 0; p++) {
        *p = (char)tolower((unsigned char)*p);
    }
    for (struct slice rest = slice_str(priced_model_paths); rest.n > 0;) {
        if (slice_glob(split_next(&rest, ' '), slice_str(whole))) {
            return "is a model's endpoint, whose cost depends on the request; set prices in a "
                   "model resource instead";
        }
    }
    return NULL;
}

void priced_call_read_teams(struct field_reader *r, const struct field_at *at,
                            const struct field *f, yyjson_val *v, void *to)
{
    struct spec_priced_call *c = to;
    yyjson_val *item;
    size_t i, n;

    if (yyjson_arr_size(v) == 0 || yyjson_arr_size(v) > PRICED_CALL_TEAMS_MAX) {
        field_refuse(r, at, f, v);
        return;
    }
    c->teams = arena_zalloc(r->arena, yyjson_arr_size(v) * sizeof *c->teams);
    yyjson_arr_foreach(v, i, n, item)
    {
        field_value(r, &(struct field_at){at, NULL, i}, f->item, item, &c->teams[c->n_teams++]);
    }
}

void priced_calls_read(struct field_reader *r, const struct field_at *at, const struct field *f,
                       yyjson_val *v, void *to)
{
    struct spec_priced_calls *list = (void *)((char *)to + f->at);
    yyjson_val *item;
    size_t i, n;

    if (!yyjson_is_arr(v) || yyjson_arr_size(v) > PRICED_CALLS_MAX) {
        field_refuse(r, at, f, v);
        return;
    }
    list->of = arena_zalloc(r->arena, (yyjson_arr_size(v) + 1) * sizeof *list->of);
    yyjson_arr_foreach(v, i, n, item)
    {
        field_value(r, &(struct field_at){at, NULL, i}, f->item, item, &list->of[list->n++]);
    }
}

/* Only new specs are checked, because the state must not depend on the table of endpoints. */
void priced_calls_check(struct field_reader *r, const struct field_at *at, struct slice base_url,
                        const struct spec_priced_calls *list)
{
    const struct slice base = priced_base_path(base_url);

    for (size_t i = 0; r->is_new && r->rv == 0 && i < list->n; i++) {
        const struct spec_priced_call *c = &list->of[i];
        const struct field_at item = {at, NULL, i};
        const char *fault = priced_call_path_fault(r->arena, base_url, c->path);

        for (const struct spec_priced_call *o = list->of; o < c; o++) {
            if (o->method == c->method &&
                slice_eq(priced_call_below(base, o->path), priced_call_below(base, c->path))) {
                fault = "already has a price for this method";
            }
        }
        if (fault != NULL) {
            field_fail(r, &(struct field_at){&item, "path", 0}, "%s", fault);
        }
    }
}
