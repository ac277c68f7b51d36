/* Finds the counters in a usage object that this release does not know, and that may be billed. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/json.h"
#include "base/text/split.h"
#include "node/llm/dialect/usage.h"

#define UNKNOWN_DEPTH_MAX 4
#define UNKNOWN_COUNT_MAX 1e12

/* Each of these is billed already, repeats other counters, or is free. Frequent ones come first. */
static const char unknown_known[] =
    " promptTokenCount candidatesTokenCount totalTokenCount thoughtsTokenCount input_tokens"
    " output_tokens prompt_tokens completion_tokens total_tokens inputTokens outputTokens"
    " totalTokens cached_tokens reasoning_tokens thinking_tokens text_tokens audio_tokens"
    " image_tokens video_tokens cachedContentTokenCount toolUsePromptTokenCount"
    " cache_read_input_tokens cache_read_tokens num_cached_tokens prompt_cache_hit_tokens"
    " prompt_cache_miss_tokens cache_write_tokens cache_creation_input_tokens cache_creation_tokens"
    " cache_write_input_tokens cached_creation_tokens cacheReadInputTokens cacheWriteInputTokens"
    " cacheReadInputTokenCount cacheWriteInputTokenCount ephemeral_5m_input_tokens"
    " ephemeral_1h_input_tokens ttl_30m_tokens ttl_12h_tokens accepted_prediction_tokens"
    " rejected_prediction_tokens audio_prompt_tokens citation_tokens seconds prompt_audio_seconds"
    " num_search_queries web_search_requests web_fetch_requests tool_search_requests"
    " tool_calls_requested tool_calls_executed num_server_side_tools_used request_count"
    " web_search image_gen context_details billed_units tokens ";

/* Timings, speeds and amounts of money count nothing. */
static const char unknown_measures[] = " time timing timings latency per cost price ";

static bool unknown_is_listed(const char *list, struct slice name)
{
    char word[USAGE_COUNTER_BYTES] = " ";

    if (name.n + 3 > sizeof word) {
        return false;
    }
    *slice_put(word + 1, name) = ' ';
    return strstr(list, word) != NULL;
}

static bool unknown_is_measure(struct slice name)
{
    while (name.n > 0) {
        if (unknown_is_listed(unknown_measures, split_next(&name, '_'))) {
            return true;
        }
    }
    return false;
}

void usage_copy_name(struct slice name, char *out, size_t size)
{
    for (size_t i = 0; i < name.n && i + 1 < size; i++) {
        *out++ = isalnum((unsigned char)name.p[i]) || name.p[i] == '-' ? name.p[i] : '_';
    }
    *out = 0;
}

static void unknown_path(const char *parent, struct slice name, char ret[USAGE_COUNTER_BYTES])
{
    const size_t n =
        parent[0] != 0 ? (size_t)snprintf(ret, USAGE_COUNTER_BYTES, "%.60s/", parent) : 0;

    usage_copy_name(name.n > 0 ? name : SLICE("_"), ret + n, USAGE_COUNTER_BYTES - n);
}

void usage_note_counter(struct chat_usage *u, const char *parent, struct slice name, uint64_t count)
{
    struct usage_counter c = {.count = count};
    unsigned i = 0;

    unknown_path(parent, name, c.name);
    while (i < u->n_counters && strcmp(u->counters[i].name, c.name) != 0) {
        i++;
    }
    if (count > 0 && i < USAGE_COUNTERS_MAX) {
        u->counters[i] = c;
        u->n_counters += i == u->n_counters;
    }
}

/* Lists are passed over, because they only divide other counters by modality or by pass. Inside
 * an object that @is_new, even a familiar name counts something else. */
static void unknown_walk(struct chat_usage *u, yyjson_val *obj, const char *parent, bool is_new,
                         int depth)
{
    static const char groups[] = " cache_creation server_tool_use ";
    char path[USAGE_COUNTER_BYTES];
    yyjson_val *key, *v;
    size_t i, n;

    yyjson_obj_foreach(obj, i, n, key, v)
    {
        const struct slice name = json_slice(key);
        const double count = yyjson_get_num(v);

        if ((count <= 0 && !yyjson_is_obj(v)) || count > UNKNOWN_COUNT_MAX ||
            (!is_new && unknown_is_listed(unknown_known, name)) || unknown_is_measure(name)) {
            continue;
        }
        if (count > 0) {
            usage_note_counter(u, parent, name, (uint64_t)(count + 0.999));
        } else if (depth < UNKNOWN_DEPTH_MAX) {
            const bool is_group =
                slice_ends(name, SLICE("_details")) || unknown_is_listed(groups, name);
            unknown_path(parent, name, path);
            unknown_walk(u, v, path, is_new || !is_group, depth + 1);
        }
    }
}

/* A document's values lie in one array, so an ordinary response costs no comparison of names. */
void usage_find_counters(struct chat_usage *u, yyjson_val *usage, unsigned n_read)
{
    yyjson_val *end = unsafe_yyjson_get_next(usage);

    for (yyjson_val *v = usage + 1; v < end; v++) {
        if (unsafe_yyjson_is_num(v) && unsafe_yyjson_get_uint(v) != 0 && n_read-- == 0) {
            unknown_walk(u, usage, "", false, 1);
            return;
        }
    }
}
