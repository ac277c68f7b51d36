/* Converts token log probabilities. OpenAI's format is the neutral one, because two dialects use
 * it:
 *   {"token": "a", "logprob": -0.1, "bytes": [97], "top_logprobs": [{"token", "logprob"}]}
 * Gemini's format is:
 *   {"chosenCandidates": [{"token", "logProbability"}], "topCandidates": [{"candidates"}]} */
#include "base/jsonw.h"
#include "base/limits.h"
#include "base/mem.h"
#include "node/llm/translate/core/format.h"

static struct buf *logprobs_buffer(struct translate *t, unsigned choice)
{
    return choice < CONV_CHOICES_MAX ? &t->choices[choice].token_logprobs : NULL;
}

void emit_logprobs(struct translate *t, unsigned choice, yyjson_val *list)
{
    struct buf *b = logprobs_buffer(t, choice);
    size_t n = 0;
    char *text;

    if (b == NULL || yyjson_arr_size(list) == 0) {
        return;
    }
    text = yyjson_val_write(list, YYJSON_WRITE_ALLOW_INVALID_UNICODE, &n);
    if (text != NULL) {
        buf_add_str(b, b->n > 0 ? "," : "");
        buf_add(b, text + 1, n - 2); /* Strip the brackets. */
    }
    mem_free(text);
}

/* --- Gemini --- */

static void logprobs_decode_one(struct jsonw *w, yyjson_val *v)
{
    yyjson_val *logprob = yyjson_obj_get(v, "logProbability");

    jsonw_kslice(w, "token", json_slice(yyjson_obj_get(v, "token")));
    if (logprob != NULL) {
        conv_write(w, "logprob", logprob);
    } else {
        jsonw_ki64(w, "logprob", 0); /* Gemini omits zero values. */
    }
    jsonw_key(w, "bytes");
    jsonw_null(w);
}

void emit_logprobs_google(struct translate *t, unsigned choice, yyjson_val *result)
{
    yyjson_val *tops = yyjson_obj_get(result, "topCandidates"), *chosen, *one;
    struct buf *b = logprobs_buffer(t, choice);
    yyjson_arr_iter top = {0};
    size_t i, n, k, m;
    struct jsonw w;

    if (b == NULL) {
        return;
    }
    (void)yyjson_arr_iter_init(tops, &top);
    yyjson_arr_foreach(yyjson_obj_get(result, "chosenCandidates"), i, n, chosen)
    {
        yyjson_val *others = yyjson_obj_get(yyjson_arr_iter_next(&top), "candidates");
        buf_add_str(b, b->n > 0 ? "," : "");
        jsonw_init(&w, b);
        jsonw_obj(&w);
        logprobs_decode_one(&w, chosen);
        jsonw_key(&w, "top_logprobs");
        jsonw_arr(&w);
        yyjson_arr_foreach(others, k, m, one)
        {
            jsonw_obj(&w);
            logprobs_decode_one(&w, one);
            jsonw_obj_end(&w);
        }
        jsonw_arr_end(&w);
        jsonw_obj_end(&w);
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
