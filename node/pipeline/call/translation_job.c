#include "node/pipeline/call/translation_job.h"

#include "node/llm/dialect/outline.h"
#include "node/llm/translate/embed.h"
#include "node/llm/translate/spliced.h"
#include "node/pipeline/call/call.h"
#include "node/pipeline/request/pure_job.h"

struct translation_job {
    struct pure_job job;
    enum dialect from;
    bool embeds;
    struct translate_target to; /* It points only into the job and the view. */
    struct model_profile profile;
    struct spliced_request request;
    struct chat_scan *scan;
    struct block *block; /* Holds request.out, without its spare room. */
    size_t block_bytes;
};

/* --- on any thread --- */

static void job_scan_piece(void *scan, struct block *block, struct slice piece)
{
    if (block != NULL) {
        chat_scan_feed_text(scan, piece);
    } else {
        (void)chat_scan_feed(scan, piece.p, piece.n); /* chat_scan_end() repeats an error. */
    }
}

/* Embeddings have no history that would be worth leaving out. */
static bool job_translate_embed(struct translation_job *j, size_t bytes_max)
{
    struct spliced_request *s = &j->request;
    struct buf body;

    if (j->job.body.n_bytes > bytes_max) {
        return false;
    }
    jsongaps_init(&s->gaps, &j->job.body, SLICE(""));
    jsongaps_outline(&s->gaps, &body);
    s->translator =
        translate_embed(&j->job.arena, j->from, buf_slice(&body), &j->to, &s->out, &s->error);
    buf_deinit(&body);
    return true;
}

/* Returns false if more than @bytes_max would have to be parsed. */
static bool job_translate(struct translation_job *j, size_t bytes_max)
{
    struct spliced_request *s = &j->request;

    if (s->gaps.body == NULL && !j->embeds) {
        splice_init(&s->gaps, j->from, &j->job.body, &j->job.index);
    }
    if (j->embeds ? !job_translate_embed(j, bytes_max)
                  : !spliced_translate(s, &j->job.arena, j->from, &j->to, bytes_max)) {
        return false;
    }
    if (s->translator != NULL) {
        jsongaps_each(&s->gaps, buf_slice(&s->out), job_scan_piece, j->scan);
        j->block_bytes = s->out.n;
        j->block = block_take(&s->out);
    }
    buf_deinit(&s->out);
    return true;
}

static void job_on_thread(struct pure_job *job)
{
    (void)job_translate((struct translation_job *)job, SIZE_MAX);
}

/* --- on the worker --- */

static void job_deinit(struct pure_job *job)
{
    struct translation_job *j = (struct translation_job *)job;

    translate_free(j->request.translator);
    jsongaps_deinit(&j->request.gaps);
    buf_deinit(&j->request.out);
    block_unref(j->block);
    call_scan_release(job->worker, j->to.dialect, j->scan);
}

struct translation_job *translation_job_new(struct req *r, const struct chunkq *body,
                                            const struct jsonindex *index,
                                            const struct translate_target *to,
                                            struct chat_scan *scan)
{
    static const struct pure_job_ops ops = {.run = job_on_thread, .deinit = job_deinit};
    struct translation_job *j = pure_job_new(&ops, sizeof *j, r, body, index);

    j->scan = scan;
    j->from = r->dialect;
    j->embeds = call_of(r)->api->output == CALL_OUTPUT_EMBEDDINGS;
    j->profile = *to->profile;
    j->to = *to;
    j->to.profile = &j->profile;
    j->to.model = arena_slice(&j->job.arena, to->model);
    j->to.previous_response = arena_slice(&j->job.arena, to->previous_response);
    buf_init(&j->request.out, TRANSLATION_BYTES_MAX);
    return j;
}

bool translation_job_run(struct translation_job *j, struct req *r, void (*done)(void *arg),
                         void *arg)
{
    return (j->job.body.n_bytes <= THRESHOLD_SCAN_BYTES &&
            job_translate(j, THRESHOLD_PARSE_BYTES)) ||
           !pure_job_start(&j->job, r, done, arg);
}

const struct translate_error *translation_job_error(const struct translation_job *j)
{
    return j->block == NULL ? &j->request.error : NULL;
}

struct translate *translation_job_take(struct translation_job *j, struct chunkq *out,
                                       struct chat_scan **ret_scan)
{
    struct translate *translator = j->request.translator;

    jsongaps_join(&j->request.gaps, j->block, slice_of(j->block->data, j->block_bytes), out);
    *ret_scan = j->scan;
    j->scan = NULL;
    j->request.translator = NULL;
    return translator;
}

size_t translation_job_bytes(const struct translation_job *j)
{
    return j->job.arena.used_bytes;
}

void translation_job_release(struct translation_job *j)
{
    pure_job_release(&j->job);
}
