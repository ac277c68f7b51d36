/* Remembers that clamping has cut off a response before its text, so that the budget's next request
 * gets all that fits, on whichever node.
 *
 * The mark is an entry among the node's counts (node/gov/lease/survey/counts.h), of which a survey
 * returns the lowest. So a later mark has a lower value. It is even, and the request that uses it
 * up stores the odd number below. A mark that is lost costs one more response. Thread: worker. */
#ifndef NODE_PIPELINE_ATTEMPT_MONEY_CUT_OFF_H_
#define NODE_PIPELINE_ATTEMPT_MONEY_CUT_OFF_H_

#include "node/pipeline/attempt/money/sizing.h"

/* Fills @ret with the ids for a survey of s->budget, and returns their number. */
size_t cut_off_survey_ids(const struct attempt_sizing *s, struct sip_id ret[SURVEY_IDS_MAX]);
/* Takes the mark out of s->demand, the result of that survey. */
void cut_off_on_survey(struct attempt_sizing *s);
/* Uses up the mark, and watches the response if its limit was lowered. */
void cut_off_on_reserved(struct attempt_sizing *s);

#endif /* NODE_PIPELINE_ATTEMPT_MONEY_CUT_OFF_H_ */
