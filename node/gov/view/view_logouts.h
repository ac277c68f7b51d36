/* People whose logins have been ended, so that workers refuse their JWTs. */
#ifndef NODE_GOV_VIEW_LOGOUTS_H_
#define NODE_GOV_VIEW_LOGOUTS_H_

#include "node/gov/view/view.h"

/* fsm_token_logout_ms(), as of this view. */
int64_t view_logout_ms(const struct view *v, struct slice person);

#endif /* NODE_GOV_VIEW_LOGOUTS_H_ */
