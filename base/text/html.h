/* Writes HTML in which text from outside stays text. */
#ifndef BASE_TEXT_HTML_H_
#define BASE_TEXT_HTML_H_

#include "base/buf.h"

/* Appends @text, escaped for an element's content or a quoted attribute. */
void html_add_text(struct buf *out, struct slice text);

#endif /* BASE_TEXT_HTML_H_ */
