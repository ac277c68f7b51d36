/* Reads small text files that people write by hand, such as tokens and passwords, in the encodings
 * that Windows tools produce as well as in plain UTF-8. Thread: any. */
#ifndef BASE_TEXT_TEXTFILE_H_
#define BASE_TEXT_TEXTFILE_H_

#include <stddef.h>

#include "base/buf.h"
#include "base/slice.h"

/* Converts @file to plain UTF-8 if it starts with a byte order mark: Notepad writes one, and
 * PowerShell's > writes UTF-16. Invalid UTF-16 is left unchanged, for the caller to reject. */
void textfile_mend(struct buf *file);
/* Reads the file @name into @space, which the caller wipes, and returns its text without the
 * surrounding whitespace. Q_ENOTFOUND: it cannot be read, see errno. Q_ETOOBIG: it has @size bytes
 * or more. On failure @ret is "". */
[[nodiscard]] int textfile_read(const char *name, char *space, size_t size, struct slice *ret);

#endif /* BASE_TEXT_TEXTFILE_H_ */
