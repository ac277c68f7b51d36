/* The duration of audio files, from which a transcription's bound and estimate follow. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "node/llm/bound/duration.h"

static char file[750000]; /* 1,000 seconds at the lowest bit rate. */

/* Returns a file of @n bytes that starts with @head and ends with @tail. */
static struct slice make(struct slice head, size_t n, struct slice tail)
{
    memset(file, 0, n);
    memcpy(file, head.p, head.n);
    memcpy(file + n - tail.n, tail.p, tail.n);
    return slice_of(file, n);
}

/* Also reads every prefix of the head, for the sanitizers. */
static void check(struct slice s, uint64_t ms, uint64_t ms_max)
{
    const struct duration d = duration_of_file(s);

    assert_int_equal(d.ms, ms);
    assert_int_equal(d.ms_max, ms_max);
    for (size_t n = 1; n < 100 && n <= s.n; n++) {
        char *copy = test_malloc(n);
        struct duration part = duration_of_file(slice_of(memcpy(copy, s.p, n), n));
        assert_true(part.ms <= part.ms_max);
        test_free(copy);
    }
}

/* 8 kHz, one channel, 16 bits; the byte rate in the header is false. */
#define WAV                               \
    "RIFF\0\0\0\0WAVELIST\1\0\0\0x\0fmt " \
    "\x10\0\0\0\1\0\1\0\x40\x1f\0\0\xff\xff\xff\0\2\0\x10\0data"

static void wav_is_measured(void **state)
{
    (void)state;
    check(make(SLICE(WAV "\x80\x3e\0\0"), 54 + 48000, SLICE("")), 1000, 3000);
    check(make(SLICE(WAV "\xff\xff\xff\xff"), 54 + 48000, SLICE("")), 3000, 3000);
    assert_int_equal(duration_of_stream(slice_of(file, 100), 54 + 160000), 10000);
}

/* A frame of 24 kHz and 32 kbit/s has 96 bytes and lasts 24 ms. */
static void mp3_frames_are_counted(void **state)
{
    const struct slice s = make(SLICE("ID3\4\0\0\0\0\1\0"), 138 + 9600, SLICE(""));

    (void)state;
    for (size_t at = 138; at < s.n; at += 96) {
        memcpy(file + at, "\xff\xf3\x44", 3);
    }
    check(s, 2400, 2400);
    assert_int_equal(duration_of_stream(slice_of(file, 1000), 138 + 96 + 96000), 24000);
    file[138 + 96 * 25] = 0;
    check(s, 0, 600 + 9600);
}

static void headers_state_a_duration_but_do_not_lower_the_bound(void **state)
{
    const struct slice flac =
        SLICE("fLaC\0\0\0\x22\0\0\0\0\0\0\0\0\0\0\x01\xf4\x00\xf0\0\x01\x38\x80");

    (void)state;
    check(make(flac, sizeof file, SLICE("")), 10000, 1000000);
    check(make(flac, 750, SLICE("")), 10000, 10000);
    check(make(SLICE("OggS\0\2\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\1\x13OpusHead"), sizeof file,
               SLICE("OggS\0\4\x00\x77\x01\0\0\0\0\0")),
          2000, 1000000);
    check(
        make(
            SLICE(
                "\0\0\0\x08"
                "ftyp\0\0\0\x24moov\0\0\0\x1cmvhd\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x03\xe8\0\0\x1b\x58"),
            sizeof file, SLICE("")),
        7000, 1000000);
    check(make(SLICE("\x1a\x45\xdf\xa3\x44\x89\x84\x45\x7a\0\0"), sizeof file, SLICE("")), 4000,
          1000000);
    check(make(SLICE("\x1a\x45\xdf\xa3"), sizeof file,
               SLICE("\x1f\x43\xb6\x75\xff\xe7\x82\x75\x30\0\0")),
          30008, 1000000);
    check(make(SLICE("unknown"), sizeof file, SLICE("")), 0, 1000000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(wav_is_measured),
        cmocka_unit_test(mp3_frames_are_counted),
        cmocka_unit_test(headers_state_a_duration_but_do_not_lower_the_bound),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
