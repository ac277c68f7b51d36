/* Runs pdf_parse() in a helper process (node/sandbox/helper.h). The PDFs of one request share a
 * helper, its time limit and PDF_WORK_BYTES. Thread: any that may block. */
#ifndef NODE_LLM_BOUND_PDF_HELPER_H_
#define NODE_LLM_BOUND_PDF_HELPER_H_

#include "node/llm/bound/pdf.h"
#include "node/sandbox/helper.h"

/* It starts out zeroed. */
struct pdf_helper {
    struct helper connection;
    bool is_open;
    bool is_unavailable; /* No helper could be had, which is not an error of the request. */
    int error; /* Q_ERESET: the helper crashed. Q_ETIMEDOUT, or Q_EPROTO for an impossible size. */
};

/* Returns false if @file has no bound, if no helper can be had, or if h->error is set. */
bool pdf_helper_measure(struct pdf_helper *h, struct slice file, struct pdf_size *ret);
/* Ends the helper. h->error stays. */
void pdf_helper_close(struct pdf_helper *h);
/* The helper's side, for helper_start_supervisor(). */
void pdf_helper_serve(int fd);

#endif /* NODE_LLM_BOUND_PDF_HELPER_H_ */
