/* The page at /ui/, as it was built from the folder ui/: files that were compressed then. */
#ifndef NODE_ADMIN_API_UI_H_
#define NODE_ADMIN_API_UI_H_

#include <stdbool.h>
#include <stddef.h>

struct exchange;

struct ui_file {
    const char *path; /* Without a slash at its end. */
    const char *type, *etag;
    const unsigned char *p; /* gzip */
    size_t n;
};
extern const struct ui_file ui_files[];
extern const size_t ui_files_n;

/* Answers what is at /ui/, which needs no token: it holds nothing but itself. False: it is not. */
bool ui_answer(struct exchange *e);

#endif /* NODE_ADMIN_API_UI_H_ */
