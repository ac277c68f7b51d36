/* Says where a replay gets each input of the functions that it shares with live traffic. A member
 * that is not listed is a missing initializer, and does not compile. node/admission/facts.c does
 * the same for what is read from a request's body. */
#include "node/replay/attempt.h"

#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wmissing-field-initializers"

#define RECORDED(member) in->member /* It follows from the record and the configuration. */
#define UNKNOWN(member, why) \
    ((void)REPLAY_UNKNOWN_##why, in->member)                       /* Requests get that reason. */
#define NOTED(member, note) ((void)REPLAY_NOTE_##note, in->member) /* The report gets that note. */
#define UNUSED(member)      in->member /* No refusal and no price depends on it. */
#define INPUTS(type, ...)                                                              \
    __attribute__((unused)) static struct type inputs_of_##type(const struct type *in) \
    {                                                                                  \
        return (struct type){__VA_ARGS__};                                             \
    }

/* clang-format off */
INPUTS(admission_input,
       RECORDED(to), RECORDED(held), RECORDED(tariff), RECORDED(key), RECORDED(budgets),
       RECORDED(chat), RECORDED(output_max), RECORDED(is_chat), RECORDED(generates_text),
       RECORDED(is_passthrough), UNKNOWN(has_own_bound, reservation),
       RECORDED(reserves_nothing), RECORDED(is_open_ended),
       UNKNOWN(limit_is_optional, reservation), RECORDED(has_priority_header))

INPUTS(admission_room,
       RECORDED(budget), RECORDED(risk), RECORDED(rate_output), NOTED(refused, other_refusals))

INPUTS(fitness_target,
       RECORDED(view), RECORDED(provider), RECORDED(model), RECORDED(dialect), RECORDED(price))

INPUTS(fitness_request,
       RECORDED(client), RECORDED(chat), UNKNOWN(scan, features), UNKNOWN(body, features),
       RECORDED(effort))

INPUTS(translate_target,
       RECORDED(dialect), RECORDED(model), RECORDED(profile), RECORDED(max_output), UNUSED(stream),
       UNKNOWN(is_regional, features), RECORDED(lenient), UNUSED(counts), RECORDED(limited),
       RECORDED(vertex), UNUSED(no_user),
       UNKNOWN(one_way, features), UNKNOWN(was_rejected, features), UNKNOWN(repairs, features),
       RECORDED(vendor), RECORDED(lacks_flex), RECORDED(lacks_priority), RECORDED(lacks_options),
       NOTED(cache, moved_usage), UNUSED(beta_flags), UNUSED(stores), UNUSED(previous_response))

INPUTS(view_facts,
       RECORDED(user), RECORDED(session), RECORDED(asked), UNKNOWN(listed, routing), RECORDED(tags),
       RECORDED(n_tags), UNKNOWN(guards, guardrail), UNKNOWN(n_guards, guardrail),
       RECORDED(source),
       UNKNOWN(aliases, attribution), UNKNOWN(n_aliases, attribution), RECORDED(card),
       UNUSED(notes), RECORDED(counted), NOTED(stand_ins, other_refusals))

INPUTS(route_request,
       RECORDED(view), RECORDED(model), UNKNOWN(alias, routing), RECORDED(dialect), RECORDED(key),
       RECORDED(facts),
       RECORDED(chat), NOTED(conversation, moved_usage), NOTED(trace, live_routing),
       UNUSED(conversation_arg), UNKNOWN(wants, routing), UNKNOWN(quoted, routing),
       UNKNOWN(sort, routing),
       UNUSED(is_preview), UNKNOWN(region, routing), NOTED(gov, live_routing),
       NOTED(health, live_routing), RECORDED(wall_ms), RECORDED(now_us), RECORDED(rng),
       UNUSED(notes))
/* clang-format on */

#undef INPUTS
#undef UNUSED
#undef NOTED
#undef UNKNOWN
#undef RECORDED
#pragma GCC diagnostic pop
