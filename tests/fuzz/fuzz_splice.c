/* Translation that leaves long texts out gives the same result as translation that reads them. The
 * input is a request in which each ~ becomes a long run of plain text. Its outline is parsed with
 * json_parse_scanned(), and the result is scanned with chat_scan_feed_piece().
 * skeleton_kit_check() calls chat_scan_feed_all(), body_edit_feed() and, through
 * chat_scan_feed_edit(), jsonscan_feed_edit(). It checks each scope. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "tests/unit/node_translate/skeleton_kit.h"
#include "tests/unit/node_translate/splice_kit.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    static const char *const models[] = {"claude-opus-4-5", "gpt-5.4", "gemini-3-pro", "unknown"};
    static const enum dialect clients[] = {DIALECT_OPENAI, DIALECT_ANTHROPIC, DIALECT_RESPONSES,
                                           DIALECT_GEMINI};
    const struct translate_target to = {.dialect = (enum dialect)(n % DIALECT_N_),
                                        .model = slice_str(models[n / 2 % ARRAY_LEN(models)]),
                                        .max_output = 9000,
                                        .lenient = n % 2 != 0};
    struct buf body;

    buf_init(&body, 64u << 10);
    for (size_t i = 0; i < n; i++) {
        for (unsigned k = 0; k < (data[i] == '~' ? 280u : 1u); k++) {
            buf_add_u8(&body, data[i]);
        }
    }
    for (size_t i = 0; i < ARRAY_LEN(clients); i++) {
        ASSERT(splice_kit_compare(clients[i], buf_slice(&body), 5 + n % 700, &to).same);
        (void)skeleton_kit_check(clients[i], buf_slice(&body), 5 + n % 700);
    }
    buf_deinit(&body);
    return 0;
}
