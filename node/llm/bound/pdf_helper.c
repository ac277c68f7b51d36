/* The daemon sends a file's length as a size_t, and the file. The helper replies with a struct
 * pdf_size, which has no pages if there is no bound. */
#include "node/llm/bound/pdf_helper.h"

#include "base/mem.h"

void pdf_helper_serve(int fd)
{
    size_t work = PDF_WORK_BYTES, n;
    bool is_connected = true;

    while (is_connected && helper_read(fd, &n, sizeof n)) {
        char *file = mem_alloc(n + 1);
        struct pdf_size size = {0, 0};
        is_connected = helper_read(fd, file, n);
        if (is_connected) {
            (void)pdf_parse(slice_of(file, n), &work, &size);
            is_connected = helper_write(fd, &size, sizeof size);
        }
        mem_free(file);
    }
}

static int pdf_helper_ask(struct helper *h, struct slice file, struct pdf_size *ret)
{
    int rv = helper_send(h, &file.n, sizeof file.n);

    rv = rv != 0 ? rv : helper_send(h, file.p, file.n);
    rv = rv != 0 ? rv : helper_receive(h, ret, sizeof *ret);
    if (rv == 0 && (ret->pages < 0 || ret->pages > PDF_PAGES_MAX || ret->text_bytes < 0 ||
                    ret->text_bytes > PDF_TEXT_MAX)) {
        return Q_EPROTO;
    }
    return rv;
}

bool pdf_helper_measure(struct pdf_helper *h, struct slice file, struct pdf_size *ret)
{
    if (!h->is_open && !h->is_unavailable) {
        h->is_open = helper_open(&h->connection, HELPER_TIME_MS);
        h->is_unavailable = !h->is_open;
    }
    if (!h->is_open || h->error != 0) {
        return false;
    }
    h->error = pdf_helper_ask(&h->connection, file, ret);
    return h->error == 0 && ret->pages > 0;
}

void pdf_helper_close(struct pdf_helper *h)
{
    if (h->is_open) {
        helper_close(&h->connection);
        h->is_open = false;
    }
}
