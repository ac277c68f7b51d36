/* The hooks of a filter, each with every result that it can have. The header x-trial tells the
 * filter under test what to do. */
#include "node/pipeline/request/filter.h"

#include <string.h>

#include "node/llm/dialect/answer.h"
#include "node/pipeline/attempt/attempt.h"
#include "tests/unit/node_pipeline/gateway.h"

#define EACH_PROTOCOL(h2) for (int h2 = 0; h2 < 2; h2++)

static struct {
    struct timer timer;
    unsigned n_runs, n_left, n_ended;
    struct req *req;
    struct attempt *attempt;
} trial;

static const struct filter trial_filter;

static bool trial_says(struct req *r, const char *what)
{
    return slice_eq(headers_get(&exchange_request(r->exchange)->headers, "x-trial"),
                    slice_str(what));
}

static enum step_result trial_answer(struct req *r)
{
    static const char text[] = "from the shelf";
    struct headers h;
    struct chunkq q;

    headers_init(&h, r->arena);
    headers_add_str(&h, "content-type", "text/plain");
    chunkq_init(&q);
    chunkq_add_copy(&q, text, strlen(text));
    return req_respond(r, 200, &h, &q);
}

/* --- before the route --- */

static void trial_on_timer(struct timer *t)
{
    (void)t;
    req_resume(trial.req, STEP_NEXT);
}

static enum step_result trial_run(struct req *r)
{
    assert_non_null(call_of(r)->facts);
    trial.n_runs++;
    (void)filter_attach(r, &trial_filter, 0);
    if (trial_says(r, "refuse")) {
        return req_fail(r, 403, "not_here", "No %s here.", call_of(r)->facts->model);
    }
    if (trial_says(r, "answer")) {
        return trial_answer(r);
    }
    trial.req = r;
    if (trial_says(r, "wait")) {
        timer_init(&trial.timer, r->worker->loop, trial_on_timer);
        timer_start(&trial.timer, 500);
    }
    return trial_says(r, "wait") || trial_says(r, "hang") ? STEP_WAIT : STEP_NEXT;
}

static void trial_leave(struct req *r)
{
    assert_ptr_equal(r, trial.req);
    trial.n_left++;
}

static void trial_end(void *state)
{
    (void)state;
    trial.n_ended++;
}

/* --- per attempt --- */

static void trial_on_attempt_timer(struct timer *t)
{
    struct req *r = trial.attempt->req;

    (void)t;
    attempt_resume(trial.attempt, trial_says(r, "answer it later") ? trial_answer(r) : STEP_NEXT);
}

static void trial_on_late_refusal(struct timer *t)
{
    (void)t;
    attempt_error(trial.attempt, 403, "not_there", "Not by this one.");
    trial.attempt->call->last_error.try_next = true;
    attempt_resume(trial.attempt, STEP_REFUSED);
}

static enum step_result trial_attempt(struct attempt *a)
{
    struct req *r = a->req;
    bool late = trial_says(r, "elsewhere later") && r->record->attempts == 1;

    trial.attempt = a;
    if (trial_says(r, "elsewhere") && r->record->attempts == 1) {
        attempt_error(a, 403, "not_there", "Not by this one.");
        a->call->last_error.try_next = true;
        return STEP_REFUSED;
    }
    if (trial_says(r, "answer it")) {
        return trial_answer(r);
    }
    if (late || trial_says(r, "wait for it") || trial_says(r, "answer it later")) {
        timer_init(&trial.timer, r->worker->loop,
                   late ? trial_on_late_refusal : trial_on_attempt_timer);
        timer_start(&trial.timer, 500);
        return STEP_WAIT;
    }
    return trial_says(r, "hang on it") ? STEP_WAIT : STEP_NEXT;
}

static void trial_attempt_leave(struct attempt *a)
{
    assert_ptr_equal(a, trial.attempt);
    trial.n_left++;
}

/* --- on the answer: "secret" is masked in a document, and "damn" ends a stream --- */

static const char word[] = "secret";

struct mask {
    struct chat_observer observer;
    struct attempt *attempt;
};

static const struct response_error *mask_on_document(void *state, struct body_document *doc)
{
    char space[1024];
    struct slice all = slice_of(space, chunkq_peek(doc->bytes, 0, space, sizeof space));
    size_t at = slice_search(all, slice_str(word));

    (void)state;
    if (at < all.n) {
        answer_replace(doc->bytes, at, at + strlen(word), SLICE("***"));
    }
    return NULL;
}

static const struct response_error *mask_on_event(struct chat_observer *o, struct chat_event *e)
{
    struct mask *m = CONTAINER_OF(o, struct mask, observer);
    char space[256];
    struct slice text =
        slice_of(space, chunkq_peek(e->bytes, e->text_at, space, e->text_end - e->text_at));

    if (slice_eq(text, SLICE("damn"))) {
        return attempt_stop_error(m->attempt, 403, "rude", "That is not said here.");
    }
    return NULL;
}

static void mask_answer(struct attempt *a)
{
    static const struct response_filter filter = {.on_document = mask_on_document};
    struct mask *m = response_filter_add(a, &filter, sizeof *m);

    m->attempt = a;
    m->observer = (struct chat_observer){.wants = CHAT_OUTPUT, .on_event = mask_on_event};
    chat_answer_observe(a->relay.parser, &m->observer);
}

static const struct filter trial_filter = {
    "trial", .access = {.run = trial_run, .cancel = trial_leave},
    .target = {.run = trial_attempt, .cancel = trial_attempt_leave}, .send = mask_answer,
    .end = trial_end};

/* --- tests --- */

static struct gateway gateway;

static int set_up(void **state)
{
    (void)state;
    memset(&trial, 0, sizeof trial);
    gateway_init(&gateway, &trial_filter);
    assert_int_equal(kit_delete(&gateway.lone.kit, KIND_BUDGET, "b"), 0);
    gateway_learn(&gateway);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    gateway_deinit(&gateway);
    return 0;
}

static void expect(bool h2, bool stream, const char *model, const char *say, int status,
                   const char *text)
{
    struct asked q;

    gateway_ask(&gateway, &q, h2, stream, model, say);
    gateway_wait(&q);
    if (q.status != status || strstr(q.body.p, text) == NULL) {
        fail_msg("%s, %s: %d %s, not %d %s", model, say, q.status, q.body.p, status, text);
    }
    asked_deinit(&q);
}

/* Each of the things that a step may say; of a stream and of none, over both protocols. */
static void a_step_refuses_answers_or_waits(void **state)
{
    (void)state;
    EACH_PROTOCOL(h2)
    {
        for (int stream = 0; stream < 2; stream++) {
            gateway.n_asked = 0;
            expect(h2, stream, "good/m", "refuse", 403, "No good/m here.");
            expect(h2, stream, "good/m", "answer", 200, "from the shelf");
            assert_int_equal(gateway.n_asked, 0);
            expect(h2, stream, "good/m", "wait", 200, "is out");
            assert_int_equal(gateway.n_asked, 1);
        }
    }
    assert_int_equal(trial.n_runs, 12); /* Who has waited is not run again. */
    assert_int_equal(trial.n_ended, 12);
    assert_int_equal(trial.n_left, 0);
}

static void a_step_of_an_attempt_does_so_too(void **state)
{
    (void)state;
    EACH_PROTOCOL(h2)
    {
        gateway.n_asked = 0;
        expect(h2, true, "good/m", "elsewhere", 403, "Not by this one.");
        expect(h2, true, "good/m", "elsewhere later", 403, "Not by this one.");
        expect(h2, true, "good/m", "answer it", 200, "from the shelf");
        expect(h2, true, "good/m", "answer it later", 200, "from the shelf");
        assert_int_equal(gateway.n_asked, 0);
        expect(h2, true, "cut-then-good", "elsewhere", 200, "is out");
        expect(h2, true, "cut-then-good", "elsewhere later", 200, "is out");
        expect(h2, true, "good/m", "wait for it", 200, "is out");
        assert_int_equal(gateway.n_asked, 3);
    }
}

static bool trial_waits(struct gateway *g)
{
    (void)g;
    return trial.req != NULL;
}

static bool trial_waits_for_it(struct gateway *g)
{
    (void)g;
    return trial.attempt != NULL;
}

static bool nothing_is_open(struct gateway *g)
{
    return g->worker.n_open == 0;
}

/* The client leaves while a step waits: it hears of that once, and everything is given back. */
static void who_waits_hears_that_the_client_has_left(void **state)
{
    struct asked q;

    (void)state;
    EACH_PROTOCOL(h2)
    {
        memset(&trial, 0, sizeof trial);
        gateway_ask(&gateway, &q, h2, true, "good/m", "hang");
        gateway_until(&gateway, trial_waits);
        gateway_leave(&q);
        gateway_until(&gateway, nothing_is_open);
        assert_int_equal(trial.n_left, 1);
        asked_deinit(&q);
        gateway_ask(&gateway, &q, h2, true, "good/m", "hang on it");
        gateway_until(&gateway, trial_waits_for_it);
        gateway_leave(&q);
        gateway_until(&gateway, nothing_is_open);
        assert_int_equal(trial.n_left, 2);
        assert_int_equal(trial.n_ended, 2);
        asked_deinit(&q);
    }
    assert_int_equal(gateway.n_asked, 0);
}

static void expect_words(bool h2, const char *model, const char *const *words)
{
    struct asked q;
    const char *at;

    gateway_ask(&gateway, &q, h2, false, model, "");
    gateway_wait(&q);
    at = q.body.p;
    assert_null(strstr(at, "lost"));
    assert_null(strstr(at, "secret"));
    for (; *words != NULL; words++) {
        const char *found = strstr(at, *words);
        if (found == NULL) {
            fail_msg("%s: %s is not in %s", model, *words, q.body.p);
        }
        at = found + strlen(*words);
    }
    assert_false(q.broken);
    asked_deinit(&q);
}

/* What is held back has not been sent: another candidate may still answer, and then nothing of the
 * first one is seen. */
static void a_filter_changes_a_document(void **state)
{
    static const char *const whole[] = {"the *** is out", NULL};

    (void)state;
    EACH_PROTOCOL(h2)
    {
        expect_words(h2, "good/m", whole);
        expect_words(h2, "cut-then-good", whole);
    }
}

/* With a status, or, where something has been sent, with an error event and no good end. */
static void an_observer_ends_an_answer(void **state)
{
    struct asked q;

    (void)state;
    EACH_PROTOCOL(h2)
    {
        gateway_ask(&gateway, &q, h2, true, "rude/m", "");
        gateway_wait(&q);
        assert_true(q.broken);
        assert_non_null(strstr(q.body.p, "well, "));
        assert_non_null(strstr(q.body.p, "That is not said here."));
        assert_null(strstr(q.body.p, "damn"));
        assert_null(strstr(q.body.p, "[DONE]"));
        asked_deinit(&q);
        expect(h2, true, "blunt/m", "", 403, "That is not said here.");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_step_refuses_answers_or_waits, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_step_of_an_attempt_does_so_too, set_up, tear_down),
        cmocka_unit_test_setup_teardown(who_waits_hears_that_the_client_has_left, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_filter_changes_a_document, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_observer_ends_an_answer, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
