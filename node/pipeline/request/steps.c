#include "node/pipeline/request/steps.h"

#include "node/pipeline/request/attempt.h"
#include "node/pipeline/request/req_guard.h"

const struct req_step req_steps[] = {
    {"auth", .run = req_auth, .leave = req_jwt_leave},
    {"habit", .run = req_habit},
    {"talk", .seldom = true, .run = req_talk},
    {"spans", .seldom = true, .run = req_spans, .leave = req_keep_leave},
    {"told", .seldom = true, .run = req_told, .leave = req_told_leave},
    {"models", .seldom = true, .run = req_models},
    {"quota", .seldom = true, .run = req_quota, .leave = req_quota_leave},
    {"admit", .run = req_admit},
    /* From here on r->facts and r->body are whole, and the key may use the model. */
    {"guard", .run = req_guard, .leave = req_guard_leave, .end = req_guard_end},
    {"outside", .run = req_guard_outside, .leave = req_guard_outside_leave},
    {"each", .run = req_each, .leave = req_each_leave},
    {"files", .seldom = true, .run = req_files, .leave = req_files_leave},
    {"refers", .seldom = true, .run = req_refers, .leave = req_refers_leave},
    {"route", .run = req_route},
    {"stream", .run = req_stream, .leave = req_stream_leave},
    {"cache", .end = req_cache_end},
    {"record", .end = req_record},
    {0},
};

const struct attempt_step attempt_steps[] = {
    {"plain", .run = attempt_plain},
    {"translate", .run = attempt_translate, .answer = attempt_translate_begin,
     .end = attempt_translate_end},
    {"count", .run = attempt_count},
    {"pass", .run = attempt_pass, .leave = attempt_pass_leave},
    {"match", .run = attempt_match},
    {"measure", .run = attempt_measure},
    {"limits", .run = attempt_limits, .leave = attempt_limits_leave, .end = attempt_limits_end},
    {"cache", .run = attempt_cache, .leave = attempt_cache_leave, .answer = attempt_cache_fill,
     .end = attempt_cache_end},
    /* From here on credit is held: nobody waits any more. */
    {"budgets", .run = attempt_budgets, .leave = attempt_budgets_leave, .answer = attempt_meter},
    {"listen", .answer = attempt_listen, .end = attempt_listen_end},
    {"guard", .answer = attempt_guard_begin, .end = attempt_guard_end},
    {"cost", .answer = attempt_show_cost},
    {"health", .end = attempt_unsent},
    {"send", .run = attempt_send},
    {0},
};
