#include "node/pipeline/call/translation_job.h"

#include "node/llm/translate/embed.h"
#include "node/llm/translate/spliced.h"
#include "node/pipeline/call/call.h"
#include "node/pipeline/request/offload/pure_job.h"

struct translation_job {
    struct pure_job job;
    enum dialect from;
    bool embeds;
    struct translate_target to; /* It points only into the job and the view. */
    struct model_profile profile;
    struct spliced_request request;
    struct chat_scan *scan;
    bool has_begun, is_translated;
};

/* --- on any thread --- */

/* Embeddings have no history that would be worth leaving out. */
static bool job_translate_embed(struct translation_job *j, size_t bytes_max)
{
    struct spliced_request *s = &j->request;

    if (j->job.body.n_bytes > bytes_max) {
        return false;
    }
    s->translator = translate_embed(&j->job.arena, j->from, body_edit_write(&s->edit), &j->to,
                                    &s->edit.out, &s->error);
    return true;
}

/* Returns false if more than @bytes_max would have to be parsed. */
static bool job_translate(struct translation_job *j, size_t bytes_max)
{
    struct spliced_request *s = &j->request;

    if (!j->has_begun) {
        if (j->embeds) {
            body_edit_init(&s->edit, j->job.json);
        } else {
            splice_init(&s->edit, j->from, j->job.json);
        }
        buf_init(&s->edit.out, TRANSLATION_BYTES_MAX);
        j->has_begun = true;
    }
    if (j->embeds ? !job_translate_embed(j, bytes_max)
                  : !spliced_translate(s, &j->job.arena, j->from, &j->to, bytes_max)) {
        return false;
    }
    j->is_translated = s->translator != NULL;
    if (j->is_translated) {
        body_edit_seal(&s->edit, chat_scan_feed_piece, j->scan);
    }
    buf_deinit(&s->edit.out);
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
    body_edit_deinit(&j->request.edit);
    call_scan_release(job->worker, j->to.dialect, j->scan);
}

struct translation_job *translation_job_new(struct req *r, struct body body,
                                            const struct translate_target *to,
                                            struct chat_scan *scan)
{
    static const struct pure_job_ops ops = {.run = job_on_thread, .deinit = job_deinit};
    struct translation_job *j = pure_job_new(&ops, sizeof *j, r, &body);

    j->scan = scan;
    j->from = r->dialect;
    j->embeds = call_of(r)->api->output == CALL_OUTPUT_EMBEDDINGS;
    j->profile = *to->profile;
    j->to = *to;
    j->to.profile = &j->profile;
    j->to.model = arena_slice(&j->job.arena, to->model);
    j->to.beta_flags = arena_slice(&j->job.arena, to->beta_flags);
    j->to.previous_response = arena_slice(&j->job.arena, to->previous_response);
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
    return j->is_translated ? NULL : &j->request.error;
}

struct translate *translation_job_take(struct translation_job *j, struct chunkq *out,
                                       struct chat_scan **ret_scan)
{
    struct translate *translator = j->request.translator;

    body_edit_finish(&j->request.edit, out);
    *ret_scan = j->scan;
    j->scan = NULL;
    j->request.translator = NULL;
    return translator;
}

void translation_job_forget_bodies(struct translation_job *j)
{
    body_edit_deinit(&j->request.edit);
    body_clone_free(j->job.json);
    j->job.json = (struct body){0};
    chunkq_consume(&j->job.body, j->job.body.n_bytes);
}

size_t translation_job_bytes(const struct translation_job *j)
{
    return j->job.arena.used_bytes;
}

void translation_job_release(struct translation_job *j)
{
    pure_job_release(&j->job);
}
