/* Values, their strings, and iteration. */
#include "base/body/body_i.h"
#include "base/body/jsonscan_short.h"
#include "base/text/utf8.h"

#define READ_RUNE_BYTES  4
#define READ_SHORT_BYTES (1 + 8 * SLICE_VECTOR_BYTES) /* With the opening quote. */

/* --- passing over bytes --- */

/* Returns 0 at the end. */
static inline char read_peek(const struct body *c)
{
    return c->at_ < c->end_ ? c->p_[0] : 0;
}

static inline char read_byte(struct body *c)
{
    const char byte = read_peek(c);

    body_seek(c, c->at_ + (c->at_ < c->end_));
    return byte;
}

/* Passes over white space, and returns the next byte. */
static inline char read_token(struct body *c)
{
    char byte;

    while ((byte = read_peek(c)) == ' ' || byte == '\n' || byte == '\r' || byte == '\t') {
        body_seek(c, c->at_ + 1);
    }
    return byte;
}

/* Returns the end of the string at @c if the index lists it as a long one, and otherwise 0. */
static size_t read_indexed_end(const struct body *c)
{
    size_t low = 0, n = 0;
    const struct jsonindex_text *texts = c->index_ != NULL ? jsonindex_texts(c->index_, &n) : NULL;

    while (low < n) {
        const size_t middle = low + (n - low) / 2;
        if (texts[middle].at == c->at_) {
            return texts[middle].end <= c->end_ ? texts[middle].end : 0;
        }
        if (texts[middle].at < c->at_) {
            low = middle + 1;
        } else {
            n = middle;
        }
    }
    return 0;
}

__attribute__((noinline)) static void read_skip_any_string(struct body *c)
{
    const size_t end = read_indexed_end(c);

    if (end > 0) {
        body_seek(c, end);
        return;
    }
    body_seek(c, c->at_ + 1);
    while (c->at_ < c->end_) {
        const struct slice piece = body_piece(c);
        size_t plain = scan_plain_run(piece.p, piece.n);
        if (plain < piece.n && piece.p[plain] == '\\') { /* The scanner's loop passes escapes. */
            plain += jsonvec_get(0)->text(piece.p + plain, piece.n - plain).n;
            plain += scan_plain_run(piece.p + plain, piece.n - plain);
        }
        body_seek(c, c->at_ + plain + (plain < piece.n));
        if (plain < piece.n && piece.p[plain] == '"') {
            return;
        }
        if (plain < piece.n && piece.p[plain] == '\\') {
            (void)read_byte(c);
        }
    }
}

/* Most strings are short and have no escapes. */
static void read_skip_string(struct body *c)
{
    const struct slice piece = body_piece(c);
    const size_t n = piece.n < READ_SHORT_BYTES ? piece.n : READ_SHORT_BYTES;
    const size_t end = 1 + scan_plain_run(piece.p + 1, n - 1);

    if (end < n && piece.p[end] == '"') {
        body_seek(c, c->at_ + end + 1);
    } else {
        read_skip_any_string(c);
    }
}

static void read_skip_container(struct body *c)
{
    size_t depth = 0;

    do {
        const struct slice piece = body_piece(c);
        size_t i = 0;
        for (; i < piece.n && piece.p[i] != '"' && (i == 0 || depth > 0); i++) {
            depth += piece.p[i] == '{' || piece.p[i] == '[';
            depth -= piece.p[i] == '}' || piece.p[i] == ']';
        }
        body_seek(c, c->at_ + i);
        if (depth > 0 && read_peek(c) == '"') {
            read_skip_string(c);
        }
    } while (depth > 0 && c->at_ < c->end_);
}

static void read_skip(struct body *c)
{
    char byte = read_peek(c);

    if (byte == '"') {
        read_skip_string(c);
    } else if (byte == '{' || byte == '[') {
        read_skip_container(c);
    } else {
        for (; byte > ' ' && byte != ',' && byte != '}' && byte != ']'; byte = read_peek(c)) {
            body_seek(c, c->at_ + 1);
        }
    }
}

static struct body read_measure(struct body v)
{
    struct body c = v;

    if (!v.is_measured_) {
        read_skip(&c);
        v.end_ = c.at_;
        v.is_measured_ = true;
    }
    return v;
}

/* --- values --- */

struct body body_of_text(struct slice json)
{
    return (struct body){
        .p_ = json.p, .here_ = json.n, .end_ = json.n, .is_root_ = true, .is_measured_ = true};
}

struct body body_at_start(struct slice text)
{
    return (struct body){.p_ = text.p, .here_ = text.n, .end_ = text.n};
}

struct body body_of_chunks(const struct chunkq *json)
{
    const struct chunk *first = json->first;
    struct body v = body_of_text(first != NULL ? slice_of(first->p, first->n) : SLICE(""));

    v.end_ = json->n_bytes;
    v.chunk_ = first;
    v.chunks_ = json;
    body_seek(&v, 0);
    return v;
}

static inline enum body_type read_type(char first)
{
    static const uint8_t types[UINT8_MAX + 1] = {
        ['{'] = BODY_OBJECT, ['['] = BODY_ARRAY, ['"'] = BODY_STRING, ['n'] = BODY_NULL,
        ['t'] = BODY_TRUE,   ['f'] = BODY_FALSE, ['-'] = BODY_NUMBER, ['0' ... '9'] = BODY_NUMBER};

    return (enum body_type)types[(uint8_t)first];
}

enum body_type body_type(struct body v)
{
    return read_type(read_token(&v));
}

bool body_u64(struct body v, uint64_t max, uint64_t *ret)
{
    char digits[SLICE_U64_BYTES];
    size_t n = 0;

    if (body_type(v) != BODY_NUMBER) {
        return false;
    }
    (void)read_token(&v);
    v.is_measured_ = false;
    for (v = read_measure(v); v.at_ < v.end_ && n < sizeof digits;) {
        digits[n++] = read_byte(&v);
    }
    return v.at_ == v.end_ && scan_u64(slice_of(digits, n), max, ret) == 0;
}

size_t body_offset(struct body v)
{
    return v.at_;
}

size_t body_size(struct body v)
{
    return read_measure(v).end_ - v.at_;
}

struct body body_head(struct body v, size_t bytes)
{
    if (v.end_ - v.at_ > bytes) {
        v.end_ = v.at_ + bytes;
        v.index_ = NULL; /* It would lead beyond the cut. */
    }
    return v;
}

void body_add_json(struct body v, struct buf *out)
{
    for (v = read_measure(v); v.at_ < v.end_; body_seek(&v, v.at_ + body_piece(&v).n)) {
        buf_add_slice(out, body_piece(&v));
    }
}

void body_share_json(struct body v, struct chunkq *out)
{
    for (v = read_measure(v); v.at_ < v.end_; body_seek(&v, v.at_ + body_piece(&v).n)) {
        if (v.chunk_ != NULL) {
            chunkq_add(out, v.chunk_->block, v.p_, body_piece(&v).n);
        } else {
            chunkq_add_copy(out, v.p_, body_piece(&v).n);
        }
    }
}

/* --- strings --- */

/* Returns UINT32_MAX, and leaves @c alone, unless four hexadecimal digits follow. */
static uint32_t read_hex(struct body *c)
{
    struct body ahead = *c;
    uint32_t unit = 0;

    for (int i = 0; i < 4; i++) {
        const uint32_t digit = scan_hex_digit(read_byte(&ahead));
        if (digit == 16) {
            return UINT32_MAX;
        }
        unit = unit << 4 | digit;
    }
    *c = ahead;
    return unit;
}

/* @c follows a \u. What is not a character becomes U+FFFD. */
static uint32_t read_rune(struct body *c)
{
    const uint32_t unit = read_hex(c);
    struct body ahead = *c;

    if (unit >= 0xd800 && unit <= 0xdbff && read_byte(&ahead) == '\\' && read_byte(&ahead) == 'u') {
        const uint32_t low = read_hex(&ahead);
        if (low >= 0xdc00 && low <= 0xdfff) {
            *c = ahead;
            return 0x10000 + ((unit - 0xd800) << 10) + (low - 0xdc00);
        }
    }
    return unit == UINT32_MAX || (unit >= 0xd800 && unit <= 0xdfff) ? 0xfffd : unit;
}

/* Returns the next unescaped bytes of the string that @c is in, or none at its end. */
static struct slice read_text(struct body *c, char space[READ_RUNE_BYTES])
{
    const struct slice piece = body_piece(c);
    const size_t plain = scan_plain_run(piece.p, piece.n);

    if (plain > 0 || piece.n == 0 || piece.p[0] == '"') {
        body_seek(c, c->at_ + plain);
        return slice_of(piece.p, plain);
    }
    space[0] = read_byte(c);
    if (space[0] == '\\') {
        const char escape = read_byte(c);
        if (escape == 'u') {
            return slice_of(space, utf8_put(space, read_rune(c)));
        }
        space[0] = scan_unescape(escape);
    }
    return slice_of(space, 1);
}

/* Moves @c into its string. Returns false if it is another value. */
static inline bool read_open_string(struct body *c)
{
    return read_token(c) == '"' && read_byte(c) == '"';
}

/* Passes over @prefix, or returns false. Sets *@ret_more if it has passed over more. */
static bool read_prefix(struct body *c, struct slice prefix, bool *ret_more)
{
    char space[READ_RUNE_BYTES];

    *ret_more = false;
    if (!read_open_string(c)) {
        return false;
    }
    while (prefix.n > 0) {
        const struct slice text = read_text(c, space);
        const size_t n = text.n < prefix.n ? text.n : prefix.n;
        if (n == 0 || memcmp(text.p, prefix.p, n) != 0) {
            return false;
        }
        *ret_more = text.n > n;
        prefix = slice_of(prefix.p + n, prefix.n - n);
    }
    return true;
}

bool body_is(struct body v, struct slice text)
{
    bool more;

    return read_prefix(&v, text, &more) && !more && read_peek(&v) == '"';
}

bool body_starts(struct body v, struct slice prefix)
{
    bool more;

    return read_prefix(&v, prefix, &more);
}

void body_string_each(struct body v, void (*cb)(void *arg, struct slice piece), void *arg)
{
    char space[READ_RUNE_BYTES];
    struct slice text;

    if (read_open_string(&v)) {
        while ((text = read_text(&v, space)).n > 0) {
            cb(arg, text);
        }
    }
}

void body_string_while(struct body v, bool (*cb)(void *arg, struct slice piece), void *arg)
{
    char space[READ_RUNE_BYTES];
    struct slice text;

    if (read_open_string(&v)) {
        while ((text = read_text(&v, space)).n > 0 && cb(arg, text)) {
        }
    }
}

void body_add_unescaped(struct body c, struct buf *out)
{
    char space[READ_RUNE_BYTES];
    struct slice text;

    while ((text = read_text(&c, space)).n > 0) {
        buf_add_slice(out, text);
    }
}

struct slice body_string_in(struct body v, char *space, size_t cap)
{
    char rune[READ_RUNE_BYTES];
    struct slice text = SLICE("");
    size_t n = 0;

    if (read_open_string(&v)) {
        for (; (text = read_text(&v, rune)).n > 0 && text.n < cap - n; n += text.n) {
            memcpy(space + n, text.p, text.n);
        }
    }
    n = text.n == 0 && read_peek(&v) == '"' ? n : 0;
    space[n] = 0;
    return slice_of(space, n);
}

/* Returns false unless @v is a contiguous string without escapes. */
static inline bool read_plain_string(const struct body *v, struct slice *ret)
{
    const struct slice piece = body_piece(v);

    if (piece.n < 2 || piece.p[0] != '"') {
        return false;
    }
    *ret = slice_of(piece.p + 1, scan_plain_run(piece.p + 1, piece.n - 1));
    return ret->n + 1 < piece.n && piece.p[ret->n + 1] == '"';
}

struct slice body_string(struct body v, struct arena *a)
{
    struct slice text;
    size_t cap;

    if (read_plain_string(&v, &text)) {
        return text;
    }
    if (body_type(v) != BODY_STRING) {
        return SLICE("");
    }
    cap = body_size(v); /* Only a malformed escape is shorter than what it stands for. */
    return body_string_in(v, arena_alloc(a, cap), cap);
}

/* --- iteration --- */

size_t body_first_item(const struct jsonindex *x, size_t at)
{
    size_t low = 0, n;
    const struct jsonindex_item *items = jsonindex_items(x, &n);

    while (low < n) {
        const size_t middle = low + (n - low) / 2;
        if (items[middle].at < at) {
            low = middle + 1;
        } else {
            n = middle;
        }
    }
    return low;
}

static bool read_has_members(const struct body *v)
{
    return v->is_root_ && v->index_ != NULL && !v->index_->members.full;
}

void body_iter_init(struct body_iter *it, struct body v)
{
    it->rest_ = v;
    it->type_ = read_type(read_token(&it->rest_));
    it->no = SIZE_MAX;
    it->key = SLICE("");
    it->name = (struct body){0};
    it->item_ = it->type_ == BODY_ARRAY && v.index_ != NULL ? body_first_item(v.index_, v.at_) : 0;
}

struct body body_after_key(struct body c)
{
    if (read_token(&c) != ':') {
        return (struct body){0};
    }
    body_seek(&c, c.at_ + 1);
    (void)read_token(&c);
    c.is_root_ = c.is_measured_ = false;
    return c;
}

static inline void read_key(struct body_iter *it)
{
    if (!read_plain_string(&it->name, &it->key) || it->key.n >= sizeof it->space_) {
        it->key = body_string_in(it->name, it->space_, sizeof it->space_);
    }
}

static bool read_next_indexed(struct body_iter *it)
{
    size_t n;
    const struct jsonindex_member *m = jsonindex_members(it->rest_.index_, &n);

    if (it->no + 1 == n) {
        return false;
    }
    m += ++it->no;
    body_seek(&it->rest_, m->key_at);
    it->name = body_range(&it->rest_, m->key_at, m->key_end);
    it->value = body_range(&it->rest_, m->at, m->end);
    read_key(it);
    return true;
}

static bool read_next_member(struct body_iter *it)
{
    struct body *c = &it->rest_;

    if (read_token(c) != '"') {
        return false;
    }
    it->name = body_range(c, c->at_, c->end_);
    if (read_plain_string(c, &it->key) && it->key.n < sizeof it->space_) { /* It is read once. */
        body_seek(c, c->at_ + it->key.n + 2);
        it->name.end_ = c->at_;
    } else {
        read_skip_string(c);
        it->name.end_ = c->at_;
        read_key(it);
    }
    it->value = body_after_key(*c);
    return true;
}

/* The index saves passing over an element of a top-level list. */
static void read_next_element(struct body_iter *it)
{
    size_t n = 0;
    const struct jsonindex_item *items =
        it->rest_.index_ != NULL ? jsonindex_items(it->rest_.index_, &n) : NULL;

    (void)read_token(&it->rest_);
    it->value = it->rest_;
    it->value.is_root_ = false;
    it->value.is_measured_ = it->item_ < n && items[it->item_].at == it->value.at_;
    if (it->value.is_measured_) {
        it->value.end_ = items[it->item_++].end;
    }
}

/* A value is passed over only when the next one is wanted. */
bool body_next(struct body_iter *it)
{
    struct body *c = &it->rest_;
    bool more = it->type_ == BODY_OBJECT || it->type_ == BODY_ARRAY;

    if (more && read_has_members(c)) {
        return read_next_indexed(it);
    }
    if (more && it->no != SIZE_MAX) {
        body_seek(c, read_measure(it->value).end_);
        more = read_token(c) == ',';
    }
    if (more) {
        body_seek(c, c->at_ + 1);
        if (it->type_ == BODY_ARRAY) {
            read_next_element(it);
        } else {
            more = read_next_member(it);
        }
    }
    if (!more || read_type(read_peek(&it->value)) == BODY_ABSENT) {
        it->type_ = BODY_ABSENT;
        return false;
    }
    it->no++;
    return true;
}

size_t body_count(struct body v)
{
    struct body_iter it;
    size_t n = 0;

    if (read_has_members(&v)) {
        (void)jsonindex_members(v.index_, &n);
        return n;
    }
    for (body_iter_init(&it, v); body_next(&it);) {
        n++;
    }
    return n;
}

size_t body_count_all(struct slice json)
{
    struct body c = body_of_text(json);
    size_t n = 1;

    while (c.at_ < c.end_) {
        const char byte = read_peek(&c);
        if (byte == '"') {
            read_skip_string(&c);
            continue;
        }
        body_seek(&c, c.at_ + 1);
        n += byte == ',' || byte == ':' || (byte == '{' && read_token(&c) != '}') ||
             (byte == '[' && read_token(&c) != ']');
    }
    return n;
}

struct body body_member(struct body v, struct slice key)
{
    struct body_iter it;

    for (body_iter_init(&it, v); it.type_ == BODY_OBJECT && body_next(&it);) {
        if (it.key.n > 0 ? slice_eq(it.key, key) : body_is(it.name, key)) {
            return it.value;
        }
    }
    return (struct body){0};
}

static struct body read_element(struct body list, struct slice position)
{
    struct body_iter it;
    uint64_t no;

    if (scan_u64(position, UINT32_MAX, &no) == 0) {
        for (body_iter_init(&it, list); body_next(&it);) {
            if (it.no == no) {
                return it.value;
            }
        }
    }
    return (struct body){0};
}

struct body body_get(struct body v, const char *path)
{
    while (*path != 0) {
        const struct slice step = slice_of(path, strcspn(path, "."));
        v = body_type(v) == BODY_ARRAY ? read_element(v, step) : body_member(v, step);
        path += step.n + (path[step.n] == '.');
    }
    return v;
}
