#include "tests/unit/node_routing/ranking.h"

#include "base/check.h"
#include "node/policy/routing/route_quality.h"
#include "raft/state/conditions/fsm_ranking.h"

const char *ranking_spec(struct arena *a, const char *listed, const char *settings)
{
    const char *targets = "";

    for (const char *p = listed; *p != 0; p++) {
        targets = arena_printf(a, "%s%s{\"provider\":\"%c\",\"model\":\"m\"}", targets,
                               p > listed ? "," : "", *p);
    }
    return arena_printf(a, "{\"strategy\":\"quality\",\"quality\":{%s},\"targets\":[%s]}", settings,
                        targets);
}

void ranking_init(struct ranking *k, struct fixture *w)
{
    *k = (struct ranking){.w = w};
    buf_init(&k->report, CMD_CONDITION_DETAILS_BYTES_MAX);
    (void)kit_member(&w->kit, "n1", 1);
    kit_raise_level(&w->kit);
    fixture_put(w, KIND_PROVIDER, "d",
                "{\"dialect\":\"openai\",\"base_url\":\"http://127.0.0.1:22001\"}");
    fixture_put(w, KIND_MODEL, "d/m", "{\"input_usd_per_mtok\":4,\"output_usd_per_mtok\":4}");
}

void ranking_deinit(struct ranking *k)
{
    for (size_t i = 0; i < RANKING_TARGETS_MAX; i++) {
        quality_window_clear(&k->windows[i]);
    }
    buf_deinit(&k->report);
}

void ranking_score(struct ranking *k, size_t target, uint64_t request, double value)
{
    const struct view_route *r = view_route_find(k->w->view, SLICE("r"));

    quality_window_add(
        &k->windows[target], (size_t)r->spec.quality.window,
        &(struct quality_sample){
            .request = request, .at_us = request, .scored_us = ++k->n_scores, .value = value});
}

bool ranking_decide(struct ranking *k)
{
    const struct view_route *r = view_route_find(k->w->view, SLICE("r"));
    const struct quality_usage usage = {.input = 1000, .output = 100};
    struct quality_state before, now = {.n = r->spec.targets.n};
    const struct view_target *preferred = r->targets;

    for (size_t i = 0; i < now.n; i++) {
        now.targets[i] =
            (struct quality_target){.id = r->targets[i].hash,
                                    .n = k->windows[i].n,
                                    .mean = quality_window_summarize(&k->windows[i]).value,
                                    .cost_pusd = route_price(&r->targets[i], &usage, KIT_T0),
                                    .weight = r->targets[i].spec->weight > 0};
    }
    quality_state_read(&r->spec.quality, fsm_ranking(k->w->kit.f, r->name), &before);
    quality_decide(&r->spec.quality, &before, &now);
    while (preferred->hash != now.targets[0].id) {
        preferred++;
    }
    buf_clear(&k->report);
    quality_state_write(&r->spec.quality, &now,
                        slice_str(route_target_name(&k->w->arena, preferred)), &k->report);
    return quality_state_is_urgent(&before, &now);
}

void ranking_commit(struct ranking *k)
{
    const int rv =
        kit_apply(&k->w->kit, &(struct cmd){.type = CMD_CONDITION,
                                            .condition = {.kind = KIND_ROUTE,
                                                          .name = SLICE("r"),
                                                          .key = SLICE(""),
                                                          .active = true,
                                                          .details = buf_slice(&k->report)}});

    ASSERT(rv == 0);
    fixture_rebuild_view(k->w);
}
