#include "base/http/h1_usual.h"

#include "base/check.h"

#define USUAL_HEADERS_MAX 64
#define USUAL_VERSION     "HTTP/1.1"

struct usual_lines {
    size_t n;                             /* Without the empty line. */
    uint32_t ends[1 + USUAL_HEADERS_MAX]; /* The offset of each CR. */
};

/* Returns the length of the head, or 0 if it is incomplete or has a byte that is not printable. */
static size_t usual_find_lines(struct slice s, struct usual_lines *ret)
{
    ret->n = 0;
    for (size_t at = 0;;) {
        const size_t end = at + header_printable_run(slice_of(s.p + at, s.n - at));
        if (s.n - end < 2 || memcmp(s.p + end, "\r\n", 2) != 0) {
            return 0;
        }
        if (end == at) {
            return ret->n > 0 ? end + 2 : 0;
        }
        if (ret->n == ARRAY_LEN(ret->ends)) {
            return 0;
        }
        ret->ends[ret->n++] = (uint32_t)end;
        at = end + 2;
    }
}

static bool usual_request_line(char *line, size_t n, size_t url_bytes, struct h1_head *ret,
                               struct slice *ret_target)
{
    const struct slice version = SLICE(" " USUAL_VERSION);
    const bool is_post = slice_starts(slice_of(line, n), SLICE("POST /"));
    size_t at, end;

    if ((!is_post && !slice_starts(slice_of(line, n), SLICE("GET /"))) ||
        !slice_ends(slice_of(line, n), version)) {
        return false;
    }
    ret->method = is_post ? SLICE("POST") : SLICE("GET");
    at = ret->method.n + 1;
    end = n - version.n;
    line[end] = 0;
    *ret_target = slice_of(line + at, end - at);
    return ret_target->n <= url_bytes && slice_find(*ret_target, ' ') == ret_target->n &&
           slice_find(*ret_target, '#') == ret_target->n;
}

static bool usual_status_line(struct slice line, struct h1_head *ret)
{
    const struct slice version = SLICE(USUAL_VERSION " ");
    uint64_t status;

    if (line.n < version.n + 4 || !slice_starts(line, version) || line.p[version.n + 3] != ' ' ||
        scan_u64(slice_of(line.p + version.n, 3), 599, &status) != 0) {
        return false;
    }
    ret->status = (int)status;
    return status >= 200 && status != 204 && status != 304;
}

/* The name and the value stay in @line, and are terminated there. */
static bool usual_header(char *line, size_t n, struct headers *h)
{
    const size_t colon = header_name_lower(line), at = colon + 2;

    if (colon == 0 || at >= n || memcmp(line + colon, ": ", 2) != 0 || line[at] == ' ' ||
        line[n - 1] == ' ') {
        return false;
    }
    line[colon] = line[n] = 0;
    headers_add_static(h, slice_of(line, colon), slice_of(line + at, n - at));
    return true;
}

size_t h1_usual_parse(struct slice input, bool is_request, const struct h1_limits *limits,
                      struct h1_head *ret, struct slice *ret_target)
{
    struct usual_lines lines;
    size_t n;
    char *text;

    input.n = input.n < limits->head_bytes ? input.n : limits->head_bytes;
    n = usual_find_lines(input, &lines);
    if (n == 0 || lines.n - 1 > limits->headers) {
        return 0;
    }
    text = memcpy(arena_alloc(ret->headers.arena, n + SLICE_VECTOR_BYTES), input.p, n);
    memset(text + n, 0, SLICE_VECTOR_BYTES);
    if (is_request ? !usual_request_line(text, lines.ends[0], limits->url_bytes, ret, ret_target)
                   : !usual_status_line(slice_of(text, lines.ends[0]), ret)) {
        return 0;
    }
    headers_reserve(&ret->headers, lines.n - 1);
    for (size_t i = 1; i < lines.n; i++) {
        const size_t at = lines.ends[i - 1] + 2;
        if (!usual_header(text + at, lines.ends[i] - at, &ret->headers)) {
            return 0;
        }
    }
    ret->version_minor = 1;
    return n;
}
