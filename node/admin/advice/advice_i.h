/* The state of one search for warnings. Thread: raft. */
#ifndef NODE_ADMIN_ADVICE_ADVICE_I_H_
#define NODE_ADMIN_ADVICE_ADVICE_I_H_

#include "base/spec/spec.h"
#include "base/strmap.h"
#include "node/admin/advice/advice.h"
#include "node/gov/view/view.h"

struct advice {
    const struct fsm *f;
    const struct view_secrets *secrets;
    const struct view *newest;
    struct view *names; /* NULL until advice_names() builds it. */
    struct arena arena;
    struct jsonw *w;     /* NULL: warnings are only collected in `known`. */
    struct strmap known; /* Warnings that are not written. */
    struct slice hard;   /* A hard budget that needs bounds; "": there is none. */
    bool hard_usd;       /* And prices. */
    struct strmap seen;  /* Routes and models that were looked at. */
    size_t n, n_looks, n_brake_keys, n_comparisons;
};

bool advice_is_known(struct advice *a, struct slice text);
void advice_say(struct advice *a, struct slice text);
__attribute__((format(printf, 2, 3))) void advice_sayf(struct advice *a, const char *format, ...);
const struct view *advice_names(struct advice *a);
bool advice_read(struct advice *a, enum kind kind, struct slice name, struct spec *ret);
bool advice_is_new(struct advice *a, const char *what);
/* advice_above.c */
void advice_above(struct advice *a, const struct advice_change *c);
/* advice_alert.c */
void advice_alerts(struct advice *a, const struct advice_change *c);
/* advice_brake.c */
void advice_steps(struct advice *a, struct slice name, const char *cure);
/* advice_honors.c */
void advice_honors(struct advice *a, const char *who, const struct spec_route *r);
/* advice_labels.c */
void advice_labels_written(struct advice *a, const struct advice_change *c);
void advice_labels_effects(struct advice *a, const struct advice_change *c);
/* advice_provisioning.c */
void advice_provisioning(struct advice *a, const struct advice_change *c);
/* advice_pattern.c */
void advice_pattern_of_rule(struct advice *a, const char *who, const struct spec_match *m,
                            unsigned applies_to);
void advice_pattern_of_field(struct advice *a, const char *who, const struct spec *s,
                             struct slice provider, struct slice pattern);
/* advice_scope.c */
void advice_scopes(struct advice *a, const struct advice_change *c);
/* advice_target.c */
/* Returns false for the simulator, and for a provider that does not exist. */
bool advice_read_provider(struct advice *a, struct slice name, struct view_provider *ret);
void advice_target(struct advice *a, const char *who, struct slice name);
void advice_own_model(struct advice *a, struct slice name);
void advice_provider(struct advice *a, struct slice provider);

#endif /* NODE_ADMIN_ADVICE_ADVICE_I_H_ */
