/* Converts a text file to UTF-8 piece by piece. It reads UTF-8, and UTF-16 with a byte order mark.
 * Does no I/O. Thread: any. */
#ifndef BASE_TEXT_TEXT_DECODER_H_
#define BASE_TEXT_TEXT_DECODER_H_

#include "base/buf.h"
#include "base/err.h"

struct text_decoder {
    struct buf pending; /* The start of a character that the next piece completes. */
    char magic[4];      /* The file's first bytes. */
    size_t line;        /* 0 until those have arrived. */
};

void text_decoder_init(struct text_decoder *d);
void text_decoder_deinit(struct text_decoder *d);
/* Appends the characters that @bytes complete. A byte order mark stays, as U+FEFF. Returns Q_EPROTO
 * for any other encoding or format, with the cause. */
[[nodiscard]] int text_decoder_feed(struct text_decoder *d, struct slice bytes, bool is_last,
                                    struct buf *out, struct errmsg *err);

#endif /* BASE_TEXT_TEXT_DECODER_H_ */
