/* What Phoenix's calls have in common: ids such as base64("Dataset:qa-1") and lists. */
#ifndef NODE_ENDPOINTS_OBSERVABILITY_PHOENIX_H_
#define NODE_ENDPOINTS_OBSERVABILITY_PHOENIX_H_

#include "node/endpoints/observability/told.h"
#include "node/telemetry/formats/phoenix.h"

/* What follows "Dataset:" in one; the text itself when it is none. */
struct slice phoenix_id_of(struct told *t, struct slice id, const char *of);
/* {"data": ... */
void phoenix_open_data(struct jsonw *w, struct buf *out);
/* ... } */
enum step_next phoenix_close_data(struct told *t, struct jsonw *w, int status);
/* ... ], "next_cursor": ..} */
enum step_next phoenix_close_list(struct told *t, struct jsonw *w, const struct look *l);

#endif /* NODE_ENDPOINTS_OBSERVABILITY_PHOENIX_H_ */
