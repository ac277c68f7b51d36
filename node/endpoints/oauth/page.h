/* The HTML pages of OAuth flows. They have no scripts, load nothing and cannot be framed.
 * Thread: worker. */
#ifndef NODE_ENDPOINTS_OAUTH_PAGE_H_
#define NODE_ENDPOINTS_OAUTH_PAGE_H_

#include "node/endpoints/oauth/visit.h"

/* Initializes @page, and writes it up to its heading. */
void page_open(struct buf *page, const char *title);
/* Appends @markup, in which each "%s" stands for the next `struct slice`, escaped for an element's
 * content or a quoted attribute. The style sheet knows p, label, input, select, button,
 * button.secondary, .note and .error. */
void page_add(struct buf *page, const char *markup, ...);
/* Responds, and frees @page and @v. Browsers follow a form's redirect only to the gateway, or to
 * the origin of the URL @form_target, which may be "". */
void page_send(struct visit *v, int status, struct buf *page, struct slice form_target);
/* Responds with a page of one paragraph. */
void page_message(struct visit *v, int status, const char *title, const char *text);

#endif /* NODE_ENDPOINTS_OAUTH_PAGE_H_ */
