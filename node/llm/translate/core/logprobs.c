/* Converts token log probabilities. OpenAI's format is the neutral one, because two dialects use
 * it:
 *   {"token": "a", "logprob": -0.1, "bytes": [97], "top_logprobs": [{"token", "logprob"}]}
 * Gemini's format is:
 *   {"chosenCandidates": [{"token", "logProbability"}], "topCandidates": [{"candidates"}]} */
#include "base/jsonw.h"
#include "base/limits.h"
#include "node/llm/translate/core/format.h"

/* The Responses API requires the bytes, which other APIs may omit. */
static void logprobs_write_bytes(const struct translate *t, struct jsonw *w, yyjson_val *v)
{
    const struct slice token = json_slice(yyjson_obj_get(v, "token"));
    yyjson_val *bytes = yyjson_obj_get(v, "bytes");

    jsonw_key(w, "bytes");
    if (yyjson_is_arr(bytes)) {
        jsonw_val(w, bytes);
    } else if (t->client != DIALECT_RESPONSES) {
        jsonw_null(w);
    } else {
        jsonw_arr(w);
        for (size_t i = 0; i < token.n; i++) {
            jsonw_i64(w, (unsigned char)token.p[i]);
        }
        jsonw_arr_end(w);
    }
}

/* @key names the log probability in @v. */
static void logprobs_decode_one(const struct translate *t, struct jsonw *w, yyjson_val *v,
                                const char *key)
{
    yyjson_val *logprob = yyjson_obj_get(v, key);

    jsonw_kslice(w, "token", json_slice(yyjson_obj_get(v, "token")));
    if (logprob != NULL) {
        conv_write(w, "logprob", logprob);
    } else {
        jsonw_ki64(w, "logprob", 0); /* Gemini omits zero values. */
    }
    logprobs_write_bytes(t, w, v);
}

static void logprobs_add(struct translate *t, unsigned choice, yyjson_val *chosen,
                         yyjson_val *others, const char *key)
{
    yyjson_val *one;
    struct jsonw w;
    struct buf *b;
    size_t i, n;

    if (choice >= CONV_CHOICES_MAX) {
        return;
    }
    b = &t->choices[choice].token_logprobs;
    buf_add_str(b, b->n > 0 ? "," : "");
    jsonw_init_obj(&w, b);
    logprobs_decode_one(t, &w, chosen, key);
    jsonw_karr(&w, "top_logprobs");
    yyjson_arr_foreach(others, i, n, one)
    {
        jsonw_obj(&w);
        logprobs_decode_one(t, &w, one, key);
        jsonw_obj_end(&w);
    }
    jsonw_arr_end(&w);
    jsonw_obj_end(&w);
}

void emit_logprobs(struct translate *t, unsigned choice, yyjson_val *list)
{
    yyjson_val *chosen;
    size_t i, n;

    yyjson_arr_foreach(list, i, n, chosen)
    {
        logprobs_add(t, choice, chosen, yyjson_obj_get(chosen, "top_logprobs"), "logprob");
    }
}

/* --- Gemini --- */

void emit_logprobs_google(struct translate *t, unsigned choice, yyjson_val *result)
{
    yyjson_val *tops = yyjson_obj_get(result, "topCandidates"), *chosen;
    yyjson_arr_iter top = {0};
    size_t i, n;

    (void)yyjson_arr_iter_init(tops, &top);
    yyjson_arr_foreach(yyjson_obj_get(result, "chosenCandidates"), i, n, chosen)
    {
        logprobs_add(t, choice, chosen, yyjson_obj_get(yyjson_arr_iter_next(&top), "candidates"),
                     "logProbability");
    }
}

static void logprobs_encode_one(struct jsonw *w, yyjson_val *v)
{
    jsonw_obj(w);
    jsonw_kslice(w, "token", json_slice(yyjson_obj_get(v, "token")));
    conv_write(w, "logProbability", yyjson_obj_get(v, "logprob"));
    jsonw_obj_end(w);
}

void logprobs_write_google(struct jsonw *w, struct slice token_logprobs)
{
    yyjson_val *one, *top;
    yyjson_doc *doc = NULL;
    size_t i, n, k, m;
    struct jsonw all;
    struct buf b;

    buf_init(&b, UPSTREAM_JSON_BYTES_MAX);
    jsonw_init(&all, &b);
    jsonw_arr(&all);
    jsonw_items(&all, token_logprobs);
    jsonw_arr_end(&all);
    jsonw_obj(w);
    if (json_parse_loose_raw(buf_slice(&b), &doc) == 0) {
        yyjson_val *list = yyjson_doc_get_root(doc);
        jsonw_key(w, "chosenCandidates");
        jsonw_arr(w);
        yyjson_arr_foreach(list, i, n, one)
        {
            logprobs_encode_one(w, one);
        }
        jsonw_arr_end(w);
        jsonw_key(w, "topCandidates");
        jsonw_arr(w);
        yyjson_arr_foreach(list, i, n, one)
        {
            jsonw_obj(w);
            jsonw_key(w, "candidates");
            jsonw_arr(w);
            yyjson_arr_foreach(yyjson_obj_get(one, "top_logprobs"), k, m, top)
            {
                logprobs_encode_one(w, top);
            }
            jsonw_arr_end(w);
            jsonw_obj_end(w);
        }
        jsonw_arr_end(w);
    }
    jsonw_obj_end(w);
    yyjson_doc_free(doc);
    buf_deinit(&b);
}

void logprobs_write(struct jsonw *w, const char *key, struct slice token_logprobs)
{
    jsonw_key(w, key);
    jsonw_arr(w);
    buf_add_slice(w->out, token_logprobs);
    jsonw_arr_end(w);
}
