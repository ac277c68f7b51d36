#include "node/llm/bound/duration.h"

#include <string.h>

#define DURATION_MS_MAX      (1000ull * 3600 * 1000) /* Longer durations are cut to this. */
#define BYTES_PER_SECOND_MIN 750
#define TAIL_BYTES           (1u << 20) /* The last page or cluster starts within these. */
#define WEBM_HEAD_BYTES      4096
#define WEBM_CLUSTER_MS_MAX  32768

/* These read bytes beyond the end as 0. */
static uint64_t duration_be(struct slice s, size_t at, size_t n)
{
    uint64_t v = 0;

    for (size_t i = at; i < at + n; i++) {
        v = v << 8 | (i < s.n ? (unsigned char)s.p[i] : 0);
    }
    return v;
}

static uint64_t duration_le(struct slice s, size_t at, size_t n)
{
    return __builtin_bswap64(duration_be(s, at, n)) >> (64 - 8 * n);
}

static bool duration_has(struct slice s, size_t at, struct slice magic)
{
    return at <= s.n && slice_starts(slice_of(s.p + at, s.n - at), magic);
}

/* Rounds up. Returns 0 if the rate is 0. */
static uint64_t duration_ms(uint64_t count, uint64_t per_second)
{
    const unsigned __int128 ms =
        per_second > 0 ? ((unsigned __int128)count * 1000 + per_second - 1) / per_second : 0;

    return ms < DURATION_MS_MAX ? (uint64_t)ms : DURATION_MS_MAX;
}

/* Returns where @magic last occurs near the end, or @s.n. */
static size_t duration_find_last(struct slice s, struct slice magic)
{
    for (size_t back = 1; back <= s.n && back <= TAIL_BYTES; back++) {
        if (s.p[s.n - back] == magic.p[0] && duration_has(s, s.n - back, magic)) {
            return s.n - back;
        }
    }
    return s.n;
}

/* --- formats that are measured --- */

/* Only uncompressed samples are read: integers, floats, A-law and mu-law. */
static uint64_t duration_wav_rate(struct slice s, size_t at)
{
    uint64_t format = duration_le(s, at, 2);

    format = format == 0xfffe ? duration_le(s, at + 24, 2) : format;
    return format == 1 || format == 3 || format == 6 || format == 7
               ? duration_le(s, at + 2, 2) * duration_le(s, at + 4, 4) *
                     (duration_le(s, at + 14, 2) / 8)
               : 0;
}

/* A file that was written as a stream has no true size in its header. */
static struct duration duration_wav(struct slice s, uint64_t n_bytes)
{
    uint64_t rate = 0;

    for (size_t at = 12; at + 8 <= s.n;) {
        const uint64_t size = duration_le(s, at + 4, 4), rest = n_bytes - at - 8;
        if (duration_has(s, at, SLICE("data"))) {
            return (struct duration){duration_ms(size > 0 ? MIN(size, rest) : rest, rate),
                                     duration_ms(rest, rate)};
        }
        if (rate == 0 && duration_has(s, at, SLICE("fmt "))) {
            rate = duration_wav_rate(s, at + 8);
        }
        at += 8 + size + size % 2;
    }
    return (struct duration){0, 0};
}

static bool duration_is_wav(struct slice s)
{
    return duration_has(s, 0, SLICE("RIFF")) && duration_has(s, 8, SLICE("WAVE"));
}

/* Returns the size of the ID3 tag at the start, or 0. */
static size_t duration_id3(struct slice s)
{
    size_t size = 0;

    if (!duration_has(s, 0, SLICE("ID3"))) {
        return 0;
    }
    for (size_t i = 6; i < 10; i++) {
        size = size << 7 | (duration_be(s, i, 1) & 0x7f);
    }
    return (size_t)MIN(10 + size, s.n);
}

/* Returns the size of the layer III frame at @at and adds its duration to *@ns, or returns 0. */
static size_t duration_mp3_frame(struct slice s, size_t at, uint64_t *ns)
{
    static const unsigned kbits[2][16] = {
        {0, 8, 16, 24, 32, 40, 48, 56, 64, 80, 96, 112, 128, 144, 160, 0},
        {0, 32, 40, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320, 0}};
    static const unsigned rates[4] = {44100, 48000, 32000, 0};
    const uint64_t head = duration_be(s, at, 4), version = head >> 19 & 3;
    const bool is_first = version == 3;
    const uint64_t rate = rates[head >> 10 & 3] >> (is_first ? 0 : version == 2 ? 1 : 2);
    const uint64_t bits = 1000ull * kbits[is_first][head >> 12 & 15];
    const uint64_t samples = is_first ? 1152 : 576;

    if (head >> 21 != 0x7ff || version == 1 || (head >> 17 & 3) != 1 || rate == 0 || bits == 0) {
        return 0;
    }
    *ns += samples * 1000000000 / rate;
    return (size_t)(samples / 8 * bits / rate + (head >> 9 & 1));
}

/* Returns the duration of the frames from *@at on, and moves it past them. */
static uint64_t duration_mp3(struct slice s, size_t *at)
{
    uint64_t ns = 0;
    size_t size;

    while (*at + 4 <= s.n && (size = duration_mp3_frame(s, *at, &ns)) > 0) {
        *at += size;
    }
    return duration_ms(ns, 1000000000);
}

/* --- formats that state their duration --- */

static uint64_t duration_flac(struct slice s)
{
    const uint64_t bits = duration_be(s, 18, 8);

    return duration_ms(bits & ((1ull << 36) - 1), bits >> 44);
}

/* The last page has the number of samples. */
static uint64_t duration_ogg(struct slice s)
{
    const size_t packet = 27 + (size_t)duration_be(s, 26, 1);
    const uint64_t samples = duration_le(s, duration_find_last(s, SLICE("OggS")) + 6, 8);
    const uint64_t rate = duration_has(s, packet, SLICE("OpusHead")) ? 48000
                          : duration_has(s, packet, SLICE("\1vorbis"))
                              ? duration_le(s, packet + 12, 4)
                              : 0;

    return samples != UINT64_MAX ? duration_ms(samples, rate) : 0;
}

static uint64_t duration_mp4(struct slice s)
{
    for (size_t at = 0; at + 8 <= s.n;) {
        uint64_t size = duration_be(s, at, 4);
        if (duration_has(s, at + 4, SLICE("mvhd"))) {
            const size_t wide = duration_be(s, at + 8, 1) == 1 ? 8 : 4, scale = at + 12 + 2 * wide;
            const uint64_t ticks = duration_be(s, scale + 4, wide);
            return ticks != UINT64_MAX >> (64 - 8 * wide)
                       ? duration_ms(ticks, duration_be(s, scale, 4))
                       : 0;
        }
        size = duration_has(s, at + 4, SLICE("moov")) ? 8
               : size == 1                            ? duration_be(s, at + 8, 8)
                                                      : size;
        if (size < 8 || size > s.n - at) {
            break;
        }
        at += size;
    }
    return 0;
}

/* Browsers record without a duration. The last cluster then says when it starts. */
static uint64_t duration_webm_clusters(struct slice s)
{
    size_t at = duration_find_last(s, SLICE("\x1f\x43\xb6\x75")) + 4;
    const unsigned first = (unsigned)duration_be(s, at, 1);
    uint64_t n;

    if (first == 0) {
        return 0;
    }
    at += (size_t)__builtin_clz(first) - 23; /* The cluster's size has a variable length. */
    n = duration_be(s, at, 2) - 0xe780;
    if (n < 1 || n > 4 || at > s.n) {
        return 0;
    }
    return duration_be(s, at + 2, n) +
           MIN(duration_ms(s.n - at, BYTES_PER_SECOND_MIN), WEBM_CLUSTER_MS_MAX);
}

/* WebM's timestamps are in milliseconds. */
static uint64_t duration_webm(struct slice s)
{
    const struct slice head = slice_of(s.p, (size_t)MIN(s.n, WEBM_HEAD_BYTES));
    const uint64_t wide = duration_be(head, slice_search(head, SLICE("\x44\x89\x88")) + 3, 8);
    const uint32_t narrow =
        (uint32_t)duration_be(head, slice_search(head, SLICE("\x44\x89\x84")) + 3, 4);
    double ms;
    float ms_narrow;

    memcpy(&ms, &wide, sizeof ms);
    memcpy(&ms_narrow, &narrow, sizeof ms_narrow);
    ms = wide != 0 ? ms : (double)ms_narrow;
    return ms >= 1 && ms < (double)DURATION_MS_MAX ? (uint64_t)ms : duration_webm_clusters(s);
}

static uint64_t duration_stated(struct slice s)
{
    return duration_has(s, 0, SLICE("fLaC"))               ? duration_flac(s)
           : duration_has(s, 0, SLICE("OggS"))             ? duration_ogg(s)
           : duration_has(s, 4, SLICE("ftyp"))             ? duration_mp4(s)
           : duration_has(s, 0, SLICE("\x1a\x45\xdf\xa3")) ? duration_webm(s)
                                                           : 0;
}

struct duration duration_of_file(struct slice file)
{
    struct duration d =
        duration_is_wav(file) ? duration_wav(file, file.n) : (struct duration){0, 0};
    const size_t start = duration_id3(file);
    size_t at = start;
    uint64_t rest_ms;

    if (d.ms_max > 0) {
        return d;
    }
    d.ms = duration_mp3(file, &at);
    rest_ms = duration_ms(file.n - MIN(at, file.n), BYTES_PER_SECOND_MIN);
    if (d.ms > 0) { /* Decoders skip damage, so frames that are followed by much else are a part. */
        return (struct duration){at + (file.n - start) / 10 >= file.n ? d.ms : 0, d.ms + rest_ms};
    }
    d.ms = duration_stated(slice_of(file.p + start, file.n - start));
    d.ms_max = d.ms > rest_ms ? d.ms : rest_ms;
    return d;
}

uint64_t duration_of_stream(struct slice start, uint64_t n_bytes)
{
    size_t first = duration_id3(start), at;
    uint64_t ms, ns = 0;

    if (duration_is_wav(start)) {
        return duration_wav(start, n_bytes).ms_max;
    }
    /* The first frame often holds a tag, and has another bit rate. */
    first += duration_mp3_frame(start, first, &ns);
    at = first;
    ms = duration_mp3(start, &at);
    return ms > 0 ? MIN(ms * (n_bytes - first) / (at - first), DURATION_MS_MAX) : 0;
}
