/* The bound and the charge of speech, transcriptions and images. These APIs have no output limit,
 * their models may be priced by characters, seconds or images, and many responses report no usage.
 * Thread: worker. */
#ifndef NODE_ENDPOINTS_LLM_MEDIA_BILL_H_
#define NODE_ENDPOINTS_LLM_MEDIA_BILL_H_

#include "node/llm/bound/duration.h"
#include "node/pipeline/attempt/attempt.h"

enum media_kind { MEDIA_OTHER, MEDIA_SPEECH, MEDIA_TRANSCRIPTION, MEDIA_IMAGE };
enum media_quality { MEDIA_QUALITY_HIGHEST, MEDIA_QUALITY_MEDIUM, MEDIA_QUALITY_LOW };

/* What a request asks for, as far as its cost depends on it. */
struct media_work {
    enum media_kind kind;
    uint64_t text_bytes; /* Of all fields except files. */

    uint64_t characters, input_bytes; /* Of the text to speak. */
    uint64_t speed_percent;           /* 0: normal. */
    bool is_pcm;                      /* The speech is returned without a header. */

    struct duration audio; /* Of the files to transcribe. */
    bool is_remote;        /* The audio is not in the request. */
    bool is_chunked;       /* The provider may run the model several times. */

    uint64_t images, partial_images, input_images;
    uint64_t width, height; /* 0: the model chooses. */
    enum media_quality quality;
};

/* Makes the attempt's charge follow from @work where the response does not report it. */
void media_bill_begin(struct attempt *a, const struct media_work *work);
/* A bound() operation for attempts that media_bill_begin() has seen. */
bool media_bill_bound(struct attempt *a);

#endif /* NODE_ENDPOINTS_LLM_MEDIA_BILL_H_ */
