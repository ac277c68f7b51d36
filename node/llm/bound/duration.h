/* Finds how long an audio file plays, without decoding it. It reads WAV, MP3, FLAC, Ogg, MP4 and
 * WebM. The module does no I/O and is fuzzed. */
#ifndef NODE_LLM_BOUND_DURATION_H_
#define NODE_LLM_BOUND_DURATION_H_

#include <stdint.h>

#include "base/slice.h"

struct duration {
    uint64_t ms; /* What the file says; 0 if it does not. */
    /* An upper bound. WAV and MP3 are measured. Other headers can understate the duration, so the
     * bound is at least what the file's size holds at 6 kbit/s, the lowest bit rate of Opus. */
    uint64_t ms_max;
};

struct duration duration_of_file(struct slice file);
/* Returns the duration of WAV or MP3 audio from its first bytes and its size, or 0. */
uint64_t duration_of_stream(struct slice start, uint64_t n_bytes);

#endif /* NODE_LLM_BOUND_DURATION_H_ */
