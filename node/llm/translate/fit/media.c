/* Fits documents, images and tool results to the places in which the provider accepts them. */
#include <ctype.h>

#include "base/strmap.h"
#include "node/llm/translate/fit/fit_i.h"

#define DOCUMENT_NAME_MAX 180 /* Bedrock allows 200, which leaves room for a number. */

struct media {
    struct fit *f;
    struct strmap names; /* Maps the names of Bedrock's documents to how often each was wanted. */
    bool has_document;   /* The current turn has one. */
};

/* --- documents --- */

/* Bedrock allows few characters in a document's name, and no name twice in a request. */
static struct slice media_unique_name(struct media *m, struct slice wanted)
{
    struct arena *a = m->f->c->arena;
    size_t n = wanted.n < DOCUMENT_NAME_MAX ? wanted.n : DOCUMENT_NAME_MAX;
    char *text = arena_strdup(a, n > 0 ? slice_of(wanted.p, n) : SLICE("document"));
    struct slice name;
    unsigned *count;

    for (size_t i = 0; i < n; i++) {
        bool fine = isalnum((unsigned char)text[i]) ||
                    (text[i] != 0 && strchr("-()[]", text[i]) != NULL) ||
                    (text[i] == ' ' && i > 0 && i + 1 < n && text[i - 1] != ' ');
        text[i] = fine ? text[i] : '-';
    }
    name = slice_str(text);
    count = strmap_get(&m->names, name);
    while (strmap_get(&m->names, name) != NULL) {
        name = slice_str(arena_printf(a, "%s (%u)", text, ++*count + 1));
    }
    (void)strmap_put(&m->names, name, arena_zalloc(a, sizeof *count));
    return name;
}

static bool media_is_ascii(struct slice text)
{
    size_t i = 0;

    while (i < text.n && (unsigned char)text.p[i] < 0x80) {
        i++;
    }
    return i == text.n;
}

/* Returns the text that tells the model what the provider has no field for. It may be empty. */
static struct slice media_label(const struct fit *f, const struct conv_part *p, bool as_text)
{
    struct slice title = p->title.n > 0 ? p->title : p->name;
    bool named =
        !as_text && slice_eq(title, p->name) &&
        (f->dialect == DIALECT_BEDROCK ? media_is_ascii(title) && title.n <= DOCUMENT_NAME_MAX
                                       : fit_is_openai(f) && p->data.n > 0);

    if (title.n == 0 || named) {
        return p->context;
    }
    return slice_str(arena_printf(f->c->arena, "Document: %.*s%s%.*s", SLICE_FMT(title),
                                  p->context.n > 0 ? "\n" : "", (int)p->context.n,
                                  p->context.n > 0 ? p->context.p : ""));
}

/* Fits the document at @at. Only Anthropic's API has fields for all that describes one. */
static void media_fit_document(struct media *m, struct conv_part **at)
{
    struct fit *f = m->f;
    struct conv_part *p = *at;
    struct slice text = conv_file_text(f->c, p), label;
    bool bedrock = f->dialect == DIALECT_BEDROCK;
    bool as_text = text.n > 0 && !(bedrock && p->cites);

    label = media_label(f, p, as_text);
    p->title = p->context = SLICE("");
    p->text = text;
    p->parts = NULL;
    if (as_text) {
        p->kind = CONV_TEXT;
        if (label.n > 0) {
            label = slice_str(arena_join(f->c->arena, label, SLICE("\n\n")));
            p->text = slice_of(arena_join(f->c->arena, label, text), label.n + text.n);
        }
        return;
    }
    if (slice_trim(label).n > 0) {
        (void)fit_insert_text(f, at, label);
    }
    if (bedrock) {
        p->name = media_unique_name(m, p->name);
        m->has_document = true;
    }
}

static bool media_is_media(const struct conv_part *p)
{
    return p->kind == CONV_IMAGE || p->kind == CONV_FILE || p->kind == CONV_AUDIO;
}

/* The Gemini models that take images in results also take a resolution, though not there. */
static void media_fit_resolution(struct fit *f, struct conv_part *p, bool in_result)
{
    if (f->dialect == DIALECT_GEMINI && f->p->result_images && !in_result && media_is_media(p)) {
        return;
    }
    if (fit_is_openai(f) && p->kind == CONV_IMAGE && p->detail.n == 0 &&
        (p->resolution == CONV_RESOLUTION_LOW || p->resolution == CONV_RESOLUTION_HIGH)) {
        p->detail = p->resolution == CONV_RESOLUTION_LOW ? SLICE("low") : SLICE("high");
    } else {
        fit_report_member(f, "resolution");
    }
    p->resolution = CONV_RESOLUTION_UNSET;
}

/* Results do not nest, so this recurses only once. */
static void media_fit_parts(struct media *m, struct conv_part **at, bool in_result)
{
    struct fit *f = m->f;

    for (struct conv_part *p = *at; p != NULL; at = &p->next, p = p->next) {
        if (p->kind == CONV_RESULT) {
            media_fit_parts(m, &p->parts, true);
        } else if (p->kind == CONV_FILE && f->dialect != DIALECT_ANTHROPIC) {
            media_fit_document(m, at);
        }
        if (p->resolution != CONV_RESOLUTION_UNSET) {
            media_fit_resolution(f, p, in_result);
        }
        if (p->detail.n > 0 && !fit_is_openai(f)) {
            conv_ignore(f->c, "detail");
            p->detail = SLICE("");
        }
    }
}

/* --- tool results --- */

static bool media_fits_result(const struct fit *f, const struct conv_part *p)
{
    return f->p->result_images && f->dialect != DIALECT_OPENAI &&
           (f->dialect != DIALECT_GEMINI || (p->data.n > 0 && p->kind != CONV_AUDIO));
}

/* Media that a result cannot hold follows the results of its turn. */
static void media_fit_results(struct fit *f, struct conv_turn *t)
{
    struct conv_part *moved = NULL, **end = &moved, **rest = &t->parts;

    for (; *rest != NULL && (*rest)->kind == CONV_RESULT; rest = &(*rest)->next) {
        struct conv_part *result = *rest, **at = &result->parts, **before = end;
        while (*at != NULL) {
            struct conv_part *p = *at;
            if (media_is_media(p) && !media_fits_result(f, p)) {
                *at = p->next;
                *end = p;
                end = &p->next;
            } else {
                at = &p->next;
            }
        }
        if (result->parts == NULL && end != before) {
            (void)fit_insert_text(f, &result->parts, SLICE("The result is attached below."));
        }
        /* Claude rejects an empty error, and other models on Bedrock reject the status. */
        if (result->failed && fit_is_claude_api(f) &&
            (result->parts == NULL || f->p->maker != PROFILE_ANTHROPIC)) {
            (void)fit_insert_text(f, &result->parts, SLICE("Error"));
            result->failed = f->p->maker == PROFILE_ANTHROPIC;
        }
    }
    *end = *rest;
    *rest = moved;
}

/* --- turns --- */

/* Only Gemini takes back the images that a model made, and few APIs take media in a system
 * prompt. */
static int media_check_role(struct fit *f, struct conv_turn *t)
{
    struct conv_part **at = &t->parts;

    if (t->role == CONV_USER || f->dialect == DIALECT_GEMINI ||
        (t->role == CONV_SYSTEM && f->dialect == DIALECT_RESPONSES)) {
        return 0;
    }
    while (*at != NULL) {
        if (!media_is_media(*at)) {
            at = &(*at)->next;
            continue;
        }
        if (t->role == CONV_ASSISTANT) {
            fit_report_member(f, "images");
        } else if (conv_refuse_part(f->c, *at, "a system message can hold only text") != 0) {
            return Q_EINVAL;
        }
        *at = (*at)->next;
    }
    if (t->parts == NULL || (t->role == CONV_ASSISTANT && !fit_has_part(t, CONV_TEXT) &&
                             !fit_has_part(t, CONV_CALL) && !fit_has_part(t, CONV_REFUSAL))) {
        (void)fit_insert_text(f, at, SLICE("[attachment omitted]"));
    }
    return 0;
}

static int media_check_output(struct fit *f)
{
    struct conv *c = f->c;

    if (f->dialect == DIALECT_GEMINI) {
        return 0;
    }
    if (c->aspect_ratio.n > 0 || c->image_size.n > 0) {
        conv_ignore(c, "image_config");
    }
    return c->modalities == CONV_MODALITIES_TEXT
               ? 0
               : conv_refuse(c, c->modalities_field,
                             "a translated request can ask only Gemini's API for images");
}

int fit_media(struct fit *f)
{
    struct media m = {.f = f};
    int rv;

    if (fit_is_repair(f)) { /* The API has a place for everything else. */
        for (struct conv_turn *t = f->c->turns; t != NULL && f->dialect != DIALECT_GEMINI;
             t = t->next) {
            media_fit_results(f, t);
        }
        return 0;
    }
    if (f->c->video != NULL && f->dialect != DIALECT_GEMINI) {
        return conv_refuse_always(f->c, f->c->video, "it does not accept video");
    }
    rv = media_check_output(f);

    if (f->c->cites && !fit_is_claude_api(f)) {
        conv_ignore(f->c, "citations");
    }
    strmap_init(&m.names);
    for (struct conv_turn *t = f->c->turns; t != NULL && rv == 0; t = t->next) {
        m.has_document = false;
        media_fit_parts(&m, &t->parts, false);
        media_fit_results(f, t);
        rv = media_check_role(f, t);
        if (m.has_document && !fit_has_part(t, CONV_TEXT)) { /* Bedrock requires a text. */
            (void)fit_insert_text(f, fit_end_of(&t->parts), SLICE("The document is attached."));
        }
    }
    strmap_deinit(&m.names);
    return rv;
}
