/* Ranks the targets of a route with `strategy: quality` by their scores; see README.md. Scores are
 * scaled so that 0 is the worst and 1 the best. Does no I/O. Thread: any. */
#ifndef NODE_POLICY_QUALITY_QUALITY_H_
#define NODE_POLICY_QUALITY_QUALITY_H_

#include "base/json.h"
#include "base/limits.h"
#include "base/spec/routing/route_quality.h"

#define QUALITY_WEIGHT_MIN  10
#define QUALITY_ERROR_BYTES 256

/* The values are stored. */
enum quality_verdict { QUALITY_ADEQUATE, QUALITY_UNDECIDED, QUALITY_INADEQUATE };
enum quality_skip {
    QUALITY_INVALID,   /* Its value is not on the route's scale. */
    QUALITY_MIXED,     /* Several targets served its trace. */
    QUALITY_UNMATCHED, /* No request that the route answered was found for it. */
    QUALITY_SKIP_N_
};

struct quality_target {
    uint64_t id;
    uint64_t n; /* Its scores. */
    double mean;
    double cost_pusd;  /* Of a typical request; INFINITY if that is not known. */
    double cost_error; /* The standard error of that. */
    enum quality_verdict verdict;
    unsigned weight; /* Its part of the exploration. With 0 it gets no traffic. */
};

/* What the leader replicates for a route. */
struct quality_state {
    struct quality_target targets[ROUTE_TARGETS_MAX]; /* The preferred one is first. */
    size_t n;
    uint64_t skipped[QUALITY_SKIP_N_];
    char error[QUALITY_ERROR_BYTES]; /* Why scores cannot be read at present, or "". */
};

/* --- the scale --- */

/* Returns false if the score is not on the scale. @type is its data type, and @number the value
 * that a score config gives its category, or "". */
bool quality_scale(const struct spec_quality *q, struct slice type, struct slice value,
                   struct slice number, double *ret);
double quality_unscale(const struct spec_quality *q, double scaled);
double quality_floor(const struct spec_quality *q);

/* --- the decision --- */

struct quality_interval {
    double low, high;
};
/* Returns the Wilson score interval. Each bound holds with the route's confidence. */
struct quality_interval quality_interval(const struct spec_quality *q,
                                         const struct quality_target *t);
/* Returns the fewest scores whose lower bound can reach the floor, if all are perfect. */
double quality_scores_needed(const struct spec_quality *q);

/* Gives the targets of @now their verdicts and weights, and ranks them. They come in the listed
 * order, with a weight above 0 if they may get traffic. @before is the previous result. */
void quality_decide(const struct spec_quality *q, const struct quality_state *before,
                    struct quality_state *now);
const struct quality_target *quality_find(const struct quality_state *s, uint64_t id);

const char *quality_verdict_name(enum quality_verdict v);
/* Says in one word why a target with this verdict is the preferred one. */
const char *quality_reason_name(enum quality_verdict v);

/* --- replication (quality_state.c) --- */

#define QUALITY_REFRESH_MS 250  /* The leader looks for new scores so often. */
#define QUALITY_SETTLE_MS  200  /* A score waits so long for the rows of its last requests. */
#define QUALITY_FIGURES_MS 5000 /* Figures that change no decision are replicated so often. */

/* Whether @now has another preferred target, other targets or another verdict than @before. */
bool quality_state_is_urgent(const struct quality_state *before, const struct quality_state *now);
/* Writes the details of the route's condition. @preferred is the name of the first target. */
void quality_state_write(const struct spec_quality *q, const struct quality_state *s,
                         struct slice preferred, struct buf *out);
/* The result has no targets if @details are malformed, or are about other scores than @q.
 * Verdicts that were reached for another floor or confidence become undecided. */
void quality_state_read(const struct spec_quality *q, struct slice details,
                        struct quality_state *ret);
/* Returns a hash of the settings that decide which scores count, and as what. */
uint64_t quality_state_basis(const struct spec_quality *q);

#endif /* NODE_POLICY_QUALITY_QUALITY_H_ */
