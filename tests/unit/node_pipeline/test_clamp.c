/* A budget that lowers output bounds, and a node that has its credit at hand: the lowered request
 * is reserved at once, and goes on. */
#include <string.h>

#include "tests/unit/node_pipeline/gateway.h"

static void a_clamped_request_is_sent(void **state)
{
    struct gateway g;
    struct asked q;

    (void)state;
    gateway_init(&g, NULL);
    gateway_put(&g, KIND_MODEL, "good/m",
                "{\"input_usd_per_mtok\":1,\"output_usd_per_mtok\":100000,"
                "\"max_output_tokens\":100000}");
    gateway_put(&g, KIND_BUDGET, "b",
                "{\"match\":{\"team\":\"t\"},\"unit\":\"usd\",\"limit\":30,\"clamp\":true,"
                "\"window\":{\"every\":\"once\"}}");
    gateway_learn(&g);
    for (int i = 0; i < 5; i++) { /* 1,000 tokens may cost 100 USD; one is used. */
        gateway_ask(&g, &q, false, false, "good/m", "");
        gateway_wait(&q);
        if (q.status != 200) {
            fail_msg("%d: %d %s", i, q.status, q.body.p);
        }
        asked_deinit(&q);
    }
    gateway_deinit(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_clamped_request_is_sent)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
