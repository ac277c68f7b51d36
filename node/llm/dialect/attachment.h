/* The one rule for which attached files are text. The translator puts such a file into the prompt,
 * and guardrails check it.
 *
 * A textual media type, such as text/csv or application/json, is believed. So is a type for images,
 * audio, video, PDF or office documents. With any other type, or none, the content decides, because
 * browsers label source files as they please. Pure. */
#ifndef NODE_LLM_DIALECT_ATTACHMENT_H_
#define NODE_LLM_DIALECT_ATTACHMENT_H_

#include "base/buf.h"

#define ATTACHMENT_HEAD_BYTES 16 /* How much base64 attachment_may_be_text() reads. */

struct attachment {
    struct slice mime;       /* It may be empty, or have parameters. */
    struct slice data;       /* Base64 in either alphabet; padding and line breaks are optional. */
    bool is_percent_encoded; /* @data is that instead, as in a data URL without ";base64". */
};

/* How a text is stored, so that an edited one can be stored in the same way. */
struct attachment_encoding {
    unsigned unit_bytes; /* 1, or 2 for UTF-16 and 4 for UTF-32. */
    bool is_big_endian, has_bom;
    bool is_windows_1252; /* With units of one byte that are not UTF-8. */
};

enum [[nodiscard]] attachment_result {
    ATTACHMENT_TEXT,
    ATTACHMENT_BINARY,
    ATTACHMENT_INVALID /* It might be text, but its data cannot be decoded. */
};

/* Splits a `data:` URL. Returns false if @url is none. */
bool attachment_of_url(struct slice url, struct attachment *ret);
/* If this is false, so is it for all data with the same head, and none of that is text. */
bool attachment_may_be_text(struct attachment a);
/* Appends a text to @out as UTF-8 without a byte order mark. Otherwise it adds nothing. */
enum attachment_result attachment_decode(struct attachment a, struct buf *out,
                                         struct attachment_encoding *ret);
/* Appends the base64 of a file that holds @text, which is UTF-8. */
void attachment_encode(struct slice text, struct attachment_encoding e, struct buf *out);
/* Whether the content is a PDF, whatever its label. Readers skip what precedes the header, so the
 * header counts anywhere if a PDF's syntax follows it. */
bool attachment_is_pdf(struct attachment a);

#endif /* NODE_LLM_DIALECT_ATTACHMENT_H_ */
