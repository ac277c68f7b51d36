/* Makes text safe for a terminal, which would obey the control characters in it. They become
 * escapes such as \u001b, so JSON and YAML keep their meaning. */
#ifndef BASE_TEXT_CONTROLS_H_
#define BASE_TEXT_CONTROLS_H_

#include "base/buf.h"

/* Where the previous piece of a text has ended. It starts zeroed. */
struct controls {
    uint8_t left; /* The missing bytes of a UTF-8 sequence. */
    bool has_c2;  /* That sequence may be a C1 control, so its first byte is held back. */
};

/* Appends @piece to @out. Newlines and tabs stay, and carriage returns are left out. */
void controls_escape(struct controls *c, struct slice piece, struct buf *out);
/* The same in place, for what @text has from the offset @from on. */
void controls_escape_from(struct buf *text, size_t from);

#endif /* BASE_TEXT_CONTROLS_H_ */
