/* Formatting of messages that are made for every request. */
#ifndef BASE_TEXT_FORMAT_H_
#define BASE_TEXT_FORMAT_H_

#include <stdarg.h>
#include <stddef.h>

/* Like vsnprintf(), with a @size above zero. A format with only %s and %.*s is joined without
 * stdio, which takes ten times the instructions. */
size_t format_text(char *out, size_t size, const char *fmt, va_list ap)
    __attribute__((format(printf, 3, 0)));

#endif /* BASE_TEXT_FORMAT_H_ */
