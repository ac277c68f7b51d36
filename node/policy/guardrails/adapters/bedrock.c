/* Amazon Bedrock Guardrails, through the ApplyGuardrail operation. */
#include "base/text/percent.h"
#include "node/policy/guardrails/adapters/adapter_i.h"

#define BEDROCK_BYTES_MAX 25000 /* 25 text units, which is the lowest quota of any region. */

static const char *bedrock_target(const struct adapter_part *p, struct slice base, struct arena *a)
{
    const char *path = arena_printf(a, "%.*s/guardrail/%s/version/%s", SLICE_FMT(base),
                                    percent_encode_copy(a, p->check->id, "-").p,
                                    percent_encode_copy(a, p->check->version, "").p);

    return arena_printf(a, "%s/apply", path);
}

static void bedrock_write(const struct adapter_part *p, struct jsonw *w)
{
    struct slice format = SLICE(""), data;

    jsonw_kstr(w, "source", adapter_is_input(p) ? "INPUT" : "OUTPUT");
    jsonw_key(w, "content");
    jsonw_arr(w);
    jsonw_obj(w);
    jsonw_key(w, adapter_is_image(p) ? "image" : "text");
    jsonw_obj(w);
    if (adapter_is_image(p)) {
        (void)content_image_data(p->items[0].text, &format, &data);
        jsonw_kslice(w, "format", format);
        jsonw_key(w, "source");
        jsonw_obj(w);
        adapter_write_image_data(p, w, "bytes");
        jsonw_obj_end(w);
    } else {
        jsonw_kslice(w, "text", p->text);
    }
    jsonw_obj_end(w);
    jsonw_obj_end(w);
    jsonw_arr_end(w);
}

/* Every policy lists its matches in the same way. A match itself is never the reason, because it
 * may be personal data. */
static void bedrock_read_policy(const struct adapter_part *p, yyjson_val *policy,
                                struct adapter_verdict *v)
{
    yyjson_val *key, *list, *one;
    size_t i, n, k, m;

    yyjson_obj_foreach(policy, i, n, key, list)
    {
        yyjson_arr_foreach(list, k, m, one)
        {
            struct slice action = adapter_str(one, "action"), what = adapter_str(one, "name");
            what = what.n > 0 ? what : adapter_str(one, "type");
            what = what.n > 0 ? what : json_slice(key);
            if (slice_eq(action, SLICE("BLOCKED")) ||
                (slice_eq(action, SLICE("ANONYMIZED")) &&
                 !adapter_add_value(p, adapter_str(one, "match"), what, v))) {
                adapter_block(v, what);
            }
        }
    }
}

static void bedrock_read(const struct adapter_part *p, yyjson_val *root, struct adapter_verdict *v)
{
    yyjson_val *assessments = yyjson_obj_get(root, "assessments"), *assessment, *key, *policy;
    struct slice action = adapter_str(root, "action");
    size_t i, n, k, m;

    if (!slice_eq(action, SLICE("GUARDRAIL_INTERVENED"))) {
        v->outcome = slice_eq(action, SLICE("NONE")) ? ADAPTER_PASS : ADAPTER_ERROR;
        return;
    }
    v->outcome = ADAPTER_MODIFY;
    yyjson_arr_foreach(assessments, i, n, assessment)
    {
        yyjson_obj_foreach(assessment, k, m, key, policy)
        {
            bedrock_read_policy(p, policy, v);
        }
    }
    if (v->outcome == ADAPTER_MODIFY && v->n_spans == 0) {
        adapter_block(v, SLICE(""));
    }
}

const struct adapter adapter_bedrock = {.reads = CONTENT_ALL,
                                        .flags = ADAPTER_EDITS | ADAPTER_INLINE,
                                        .bytes_max = BEDROCK_BYTES_MAX,
                                        .target = bedrock_target,
                                        .write = bedrock_write,
                                        .read = bedrock_read};
