/* Warns of a threshold that is valid, but is unlikely to mean what its author wants. Pure. */
#ifndef NODE_ADMIN_ADVICE_ADVICE_ALERT_H_
#define NODE_ADMIN_ADVICE_ADVICE_ALERT_H_

#include "base/spec/alert.h"

/* Returns the warning, or NULL. */
const char *advice_alert(const struct spec_alert *alert);

#endif /* NODE_ADMIN_ADVICE_ADVICE_ALERT_H_ */
