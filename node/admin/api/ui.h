/* Serves the dashboard at /ui/ from files that were built from ui/, compressed and linked into the
 * binary. */
#ifndef NODE_ADMIN_API_UI_H_
#define NODE_ADMIN_API_UI_H_

#include <stdbool.h>
#include <stddef.h>

struct exchange;

struct ui_file {
    const char *path; /* Has no trailing slash. */
    const char *type, *etag;
    const unsigned char *p; /* The gzip-compressed content. */
    size_t n;
};
extern const struct ui_file ui_files[];
extern const size_t ui_files_n;

/* Serves the request if it is for a dashboard file, and returns false otherwise. The files hold no
 * cluster data, so no token is needed. */
bool ui_serve(struct exchange *e);

#endif /* NODE_ADMIN_API_UI_H_ */
