/* Which corrections of base/spec/corrections.def apply to a view's requests. Thread: any. */
#ifndef NODE_GOV_VIEW_VIEW_COMPATIBILITY_H_
#define NODE_GOV_VIEW_VIEW_COMPATIBILITY_H_

#include "base/spec/compatibility.h"

struct view;
bool view_is_corrected(const struct view *v, enum compatibility_correction c);

#endif /* NODE_GOV_VIEW_VIEW_COMPATIBILITY_H_ */
