/* The sanitizers know the bounds of slices and buffers, even where valid memory follows. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/buf.h"

static char room[32] = "a slice of a longer text";

static void read_slice(size_t at)
{
    const struct slice s = slice_of(room, 7);
    volatile char c = s.p[at];

    (void)c;
}

static void write_buffer(size_t at)
{
    const struct buf b = buf_over(room, 8);

    b.p[at] = 'x';
}

/* Runs @touch in a child, and returns whether the sanitizer has ended it for its index. */
static bool is_caught(void (*touch)(size_t at), size_t at)
{
    char said[4096] = "";
    struct buf report = buf_over(said, sizeof said);
    int ends[2], status;
    pid_t child;

    assert_int_equal(pipe(ends), 0);
    child = fork();
    if (child == 0) {
        (void)dup2(ends[1], STDERR_FILENO);
        touch(at);
        _exit(0);
    }
    (void)close(ends[1]);
    for (ssize_t n; (n = read(ends[0], said + report.n, report.cap - report.n)) > 0;) {
        report.n += (size_t)n;
    }
    (void)close(ends[0]);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status != 0, strstr(said, "out of bounds") != nullptr);
    return status != 0;
}

static void test_a_read_past_a_slice_fails(void **)
{
    assert_false(is_caught(read_slice, 6));
    assert_true(is_caught(read_slice, 7));
}

static void test_a_write_past_a_buffer_fails(void **)
{
    assert_false(is_caught(write_buffer, 6));
    assert_true(is_caught(write_buffer, 8));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_read_past_a_slice_fails),
                                       cmocka_unit_test(test_a_write_past_a_buffer_fails)};

    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
