/* Applies the model's profile to an attempt, apart from translation: it chooses between OpenAI's
 * two APIs, and fits a request that is relayed in the client's own dialect.
 * Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_FITTING_H_
#define NODE_PIPELINE_ATTEMPT_FITTING_H_

#include "node/pipeline/attempt/attempt.h"

/* For a conversation and a provider that has both Chat Completions and Responses. */
void attempt_choose_api(struct attempt *a);
/* Whether the settings of a request in the provider's own API are fitted to the profile. */
bool attempt_fits_settings(const struct attempt *a);
/* For a conversation in the provider's own API. It may replace the body, and sets
 * translation.repair if the model would reject even that. */
enum step_result attempt_fit_native(struct attempt *a);
/* Whether the provider stores the start of the conversation. A repair would then take the results
 * of its calls for strays. */
bool attempt_history_is_partial(const struct attempt *a);
/* Adds @fields, which may be NULL or empty, to what x-quorate-ignored reports. */
void attempt_report_fitted(struct attempt *a, const char *fields);
/* Codex offers a search of OpenAI's cached index in every request, without a limit. Where a hard
 * budget cannot allow that, this removes and reports it. Returns false if there is none. */
bool attempt_drop_cached_search(struct attempt *a);

#endif /* NODE_PIPELINE_ATTEMPT_FITTING_H_ */
