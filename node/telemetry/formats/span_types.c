/* Decides which string attributes are encoded JSON and which are text. Where the sender is unknown,
 * span_content.c goes by the look of the value. */
#include "base/body/body.h"
#include "base/text/split.h"
#include "node/telemetry/formats/span_content.h"

static bool types_key_matches(struct slice key, const char *patterns)
{
    for (struct slice rest = slice_str(patterns); rest.n > 0;) {
        if (slice_glob(scan_word(&rest), key)) {
            return true;
        }
    }
    return false;
}

static struct slice types_attribute(const struct span *span, size_t limit, struct slice key)
{
    for (size_t i = 0; i < span->n_attrs && i < limit; i++) {
        if (slice_eq(span->attrs[i].key, key)) {
            return span->attrs[i].value;
        }
    }
    return SLICE("");
}

/* Langfuse's SDKs encode strings too from version 5 for Python and 6 for JavaScript, so only then
 * is 3 certainly a number. A collector drops their headers, but leaves the scope. */
static bool types_encodes_metadata(const struct spans *s)
{
    struct slice language = s->sdk_name, version = s->sdk_version;
    uint64_t major;

    if (version.n == 0 && slice_eq(s->scope, SLICE("langfuse-sdk"))) {
        version = s->scope_version;
        language =
            types_attribute(s->resource, SPAN_RESOURCE_ATTRS_MAX, SLICE("telemetry.sdk.language"));
    }
    return version.n > 0 && scan_u64(split_next(&version, '.'), UINT32_MAX, &major) == 0 &&
           major >= (slice_eq(language, SLICE("python")) ? 5 : 6);
}

static bool types_is_scalar(struct slice text)
{
    return slice_eq(text, SLICE("true")) || slice_eq(text, SLICE("false")) ||
           slice_eq(text, SLICE("null")) || span_is_json(text, YYJSON_TYPE_RAW);
}

/* OpenInference encodes the objects of a few attributes, and never a string. Other conventions on
 * the same span keep their own rules. */
static bool types_is_openinference_text(const struct span_attr *a)
{
    const enum body_type look = body_type(body_of_text(a->value));

    return look < BODY_STRING ||
           (!types_key_matches(a->key, "langfuse.* traceloop.* ai.* gen_ai.*") &&
            (look == BODY_STRING ||
             !types_key_matches(a->key, "llm.* *metadata *parameters tools")));
}

void span_content_types(const struct spans *s, struct span *span)
{
    const bool encodes = types_encodes_metadata(s);
    const bool is_openinference =
        types_attribute(span, SIZE_MAX, SLICE("openinference.span.kind")).n > 0 ||
        types_attribute(s->resource, SPAN_RESOURCE_ATTRS_MAX, SLICE("openinference.project.name"))
                .n > 0;

    for (size_t i = 0; i < span->n_attrs && (encodes || is_openinference); i++) {
        struct span_attr *a = &span->attrs[i];

        if (a->is_json || a->is_taken) {
            continue;
        }
        if (encodes &&
            types_key_matches(a->key, "langfuse.observation.metadata* langfuse.trace.metadata*")) {
            a->is_json = types_is_scalar(a->value);
        } else if (is_openinference) {
            a->is_text = types_is_openinference_text(a);
        }
    }
}
