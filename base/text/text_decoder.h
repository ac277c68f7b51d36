/* Converts a text file to UTF-8 piece by piece. It takes what Windows and spreadsheets write:
 * UTF-8, UTF-16 with or without a byte order mark, and Windows-1252. Does no I/O. Thread: any. */
#ifndef BASE_TEXT_TEXT_DECODER_H_
#define BASE_TEXT_TEXT_DECODER_H_

#include "base/buf.h"
#include "base/err.h"

enum text_encoding { TEXT_UNKNOWN, TEXT_BYTES, TEXT_UTF16_LE, TEXT_UTF16_BE };

struct text_decoder {
    enum text_encoding encoding;
    struct buf pending; /* The start of a character that the next piece completes. */
    char magic[4];      /* The file's first bytes. */
    size_t line;
    /* The first line with a byte that is not UTF-8, and was read as Windows-1252; 0 for none. If
     * the file has UTF-8 beyond ASCII too, it is damaged or mixed. */
    size_t legacy_line;
    bool has_utf8;
};

void text_decoder_init(struct text_decoder *d);
void text_decoder_deinit(struct text_decoder *d);
/* Appends the characters that @bytes complete. A byte order mark stays, as U+FEFF. Returns Q_EPROTO
 * for invalid UTF-16. */
int text_decoder_feed(struct text_decoder *d, struct slice bytes, bool is_last, struct buf *out,
                      struct errmsg *err);

#endif /* BASE_TEXT_TEXT_DECODER_H_ */
