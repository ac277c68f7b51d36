/* Prices for models that no list knows yet, at providers with `unpriced: family`.
 *
 * A family is a name without its versions and dates: claude-opus-5-6 belongs to "claude-opus", and
 * gpt-5.3-codex to "gpt-codex". If no listed model is of that family, words are dropped from the
 * end until some begin with the rest: claude-poem-6 costs as much as the dearest "claude-*". */
#include <ctype.h>
#include <string.h>

#include "base/text/split.h"
#include "node/gov/view/models/view_names.h"
#include "node/gov/view/view_i.h"

#define FAMILY_SOURCE "family"

struct family_key { /* "provider/word-word" */
    char text[VIEW_MODEL_NAME_BYTES + 2];
    size_t n, first; /* `first` is where the words begin. */
};

static bool family_is_version(struct slice word)
{
    return word.n == 0 || isdigit((unsigned char)word.p[0]) || slice_eq(word, SLICE("latest")) ||
           slice_eq(word, SLICE("preview")) ||
           (word.n > 1 && word.p[0] == 'v' && isdigit((unsigned char)word.p[1]));
}

/* A version may also follow letters directly, as in "o3" and "qwen3.5". */
static bool family_key_of(struct slice provider, struct slice model, struct family_key *k)
{
    k->n = k->first = view_model_name(k->text, provider, SLICE("")).n;
    if (k->n == 0 || k->n + model.n > VIEW_MODEL_NAME_BYTES) {
        return false;
    }
    while (model.n > 0) {
        struct slice word = split_next(&model, '-');
        if (family_is_version(word)) {
            continue;
        }
        while (word.n > 1 && strchr("0123456789.", word.p[word.n - 1]) != NULL) {
            word.n--;
        }
        if (k->n > k->first) {
            k->text[k->n++] = '-';
        }
        memcpy(k->text + k->n, word.p, word.n);
        k->n += word.n;
    }
    return k->n > k->first;
}

/* Returns the key of the families that begin with @k. It overwrites the two bytes after @k. */
static struct slice family_key_open(struct family_key *k)
{
    k->text[k->n] = '-';
    k->text[k->n + 1] = '*';
    return slice_of(k->text, k->n + 2);
}

static bool family_key_shorten(struct family_key *k)
{
    do {
        k->n--;
    } while (k->n > k->first && k->text[k->n] != '-');
    return k->n > k->first;
}

/* --- the highest of each price --- */

static void family_raise(int64_t *to, int64_t own, int64_t otherwise)
{
    own = own > 0 ? own : otherwise;
    *to = own > *to ? own : *to;
}

static void family_raise_price(struct spec_price *to, const struct spec_price *p)
{
    const int64_t read = p->cache_read_pusd >= 0 ? p->cache_read_pusd : p->input_pusd;
    const int64_t write = p->cache_write_pusd >= 0 ? p->cache_write_pusd : p->input_pusd;

    family_raise(&to->input_pusd, p->input_pusd, 0);
    family_raise(&to->output_pusd, p->output_pusd, 0);
    family_raise(&to->cache_read_pusd, read, 0);
    family_raise(&to->cache_write_pusd, write, 0);
    family_raise(&to->cache_write_long_pusd, p->cache_write_long_pusd, write);
    family_raise(&to->input_audio_pusd, p->input_audio_pusd, p->input_pusd);
    family_raise(&to->input_image_pusd, p->input_image_pusd, p->input_pusd);
    family_raise(&to->reasoning_pusd, p->reasoning_pusd, p->output_pusd);
    family_raise(&to->output_audio_pusd, p->output_audio_pusd, p->output_pusd);
    family_raise(&to->output_image_pusd, p->output_image_pusd, p->output_pusd);
    family_raise(&to->cache_read_audio_pusd, p->cache_read_audio_pusd, read);
    family_raise(&to->cache_read_image_pusd, p->cache_read_image_pusd, read);
    family_raise(&to->cache_read_explicit_pusd, p->cache_read_explicit_pusd, read);
    family_raise(&to->citation_pusd, p->citation_pusd, p->input_pusd);
    family_raise(&to->input_video_pusd, p->input_video_pusd, p->input_pusd);
    family_raise(&to->output_video_pusd, p->output_video_pusd, p->output_pusd);
}

static void family_raise_model(struct spec_model *to, const struct spec_model *m)
{
    family_raise_price(&to->price, &m->price);
    family_raise_price(&to->long_price, &m->price);
    for (const struct spec_model *tier = m; tier != NULL && tier->long_above > 0;
         tier = tier->longer) {
        family_raise_price(&to->long_price, &tier->long_price);
        if (to->long_above == 0 || tier->long_above < to->long_above) {
            to->long_above = tier->long_above;
        }
    }
    family_raise(&to->request_pusd, m->request_pusd, 0);
    family_raise(&to->video_pusd, m->video_pusd, 0);
    family_raise(&to->video_hd_pusd, m->video_hd_pusd, 0);
    family_raise(&to->search_pusd, m->search_pusd, 0);
    family_raise(&to->file_search_pusd, m->file_search_pusd, 0);
    family_raise(&to->container_pusd, m->container_pusd, 0);
    family_raise(&to->priority_times, m->priority_times, 0);
    family_raise(&to->flex_times, m->flex_times, 0);
    family_raise(&to->fast_times, m->fast_times, 0);
    family_raise(&to->us_times, m->us_times, 0);
    family_raise(&to->batch_times, m->batch_times, 0);
    family_raise(&to->ultrafast_times, m->ultrafast_times, 0);
    family_raise(&to->balanced_times, m->balanced_times, 0);
    family_raise(&to->region_times, m->region_times, 0);
    family_raise(&to->character_pusd, m->character_pusd, 0);
    family_raise(&to->input_second_pusd, m->input_second_pusd, 0);
    family_raise(&to->output_second_pusd, m->output_second_pusd, 0);
    family_raise(&to->image_pusd, m->image_pusd, 0);
    family_raise(&to->maps_pusd, m->maps_pusd, 0);
    family_raise(&to->max_input_tokens, m->max_input_tokens, 0);
    family_raise(&to->max_output_tokens, m->max_output_tokens, 0);
    /* That an older model does not reason says nothing about the next one. */
    to->reasoning_bounded = to->reasoning_bounded && m->reasoning_bounded;
}

static void family_add(struct view_table *t, struct slice key, size_t first,
                       const struct spec_model *m)
{
    struct spec_model *highest = strmap_get(&t->families, key);

    if (highest == NULL) {
        highest = arena_zalloc(&t->arena, sizeof *highest);
        highest->reasoning_bounded = true;
        highest->source = SLICE(FAMILY_SOURCE);
        highest->same_as = arena_slice(&t->arena, slice_of(key.p + first, key.n - first));
        (void)strmap_put(&t->families, key, highest);
    }
    for (; m != NULL; m = m->later) {
        family_raise_model(highest, m);
    }
}

void view_add_families(struct view_table *t, const struct view_table *providers)
{
    struct strmap_entry *e;

    for (size_t i = 0; (e = strmap_next(&t->map, &i)) != NULL;) {
        const size_t slash = slice_find(slice_of(e->key, e->key_n), '/');
        const struct slice model = slice_of(e->key + slash + 1, e->key_n - slash - 1);
        const struct view_provider *p = strmap_get(&providers->map, slice_of(e->key, slash));
        const struct spec_model *m;
        struct family_key k;
        if (p == NULL || p->spec.unpriced != SPEC_UNPRICED_FAMILY ||
            !family_key_of(p->name, model, &k)) {
            continue;
        }
        m = view_table_listed(t, p->name, model);
        family_add(t, slice_of(k.text, k.n), k.first, m);
        do {
            family_add(t, family_key_open(&k), k.first, m);
        } while (family_key_shorten(&k));
    }
}

const struct spec_model *view_family_price(const struct view_table *t, struct slice provider,
                                           struct slice model)
{
    const struct spec_model *m;
    struct family_key k;

    if (t->families.n_live == 0 || !family_key_of(provider, model, &k)) {
        return NULL;
    }
    m = strmap_get(&t->families, slice_of(k.text, k.n));
    while (m == NULL) {
        m = strmap_get(&t->families, family_key_open(&k));
        if (!family_key_shorten(&k)) {
            break;
        }
    }
    return m;
}

bool view_price_is_of_family(const struct spec_model *m)
{
    return m != NULL && m->same_as.n > 0 && slice_eq(m->source, SLICE(FAMILY_SOURCE));
}
