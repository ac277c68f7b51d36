/* What the model endpoints in this directory share. */
#ifndef NODE_ENDPOINTS_LLM_LLM_H_
#define NODE_ENDPOINTS_LLM_LLM_H_

#include "base/json.h"
#include "node/pipeline/attempt/attempt.h"

/* openai.c: a begin() operation that takes the model from an Azure deployment in the path. */
bool llm_read_deployment(struct call *call);

/* token_count.c: a respond_locally() operation that estimates the count if the provider cannot give
 * it. */
enum step_result llm_estimate_tokens(struct attempt *a);

/* openai_sim.c, gemini_sim.c: the built-in simulator's responses to calls other than chat. */
enum step_result llm_sim_openai_embeddings(struct attempt *a);
enum step_result llm_sim_gemini(struct attempt *a);
/* Writes one component of a simulated embedding. */
void llm_sim_embedding_value(struct rng *rng, struct jsonw *w);

#endif /* NODE_ENDPOINTS_LLM_LLM_H_ */
