/* Prints an agent's settings, or merges them into its files. */
#ifndef CLIENT_CONNECT_FILES_H_
#define CLIENT_CONNECT_FILES_H_

#include "base/arena.h"
#include "client/connect/settings.h"

#define FILES_MAX          2
#define FILES_SETTINGS_MAX 10

struct files_file {
    const char *name; /* In the agent's directory. */
    enum settings_format format;
    struct setting settings[FILES_SETTINGS_MAX];
    size_t n;
};

struct files_plan {
    struct arena *arena;
    const char *directory;
    struct files_file files[FILES_MAX];
    size_t n;
};

/* Adds a file to the plan. The settings that follow belong to it. */
void files_open(struct files_plan *p, const char *name, enum settings_format format);
void files_add(struct files_plan *p, struct setting s);
#define FILES_SET(p, value, ...) files_add(p, (struct setting){{__VA_ARGS__}, value})
#define FILES_SET_TEXT(p, prefix, text, suffix, ...) \
    FILES_SET(p, arena_printf((p)->arena, "\"%s%s%s\"", prefix, text, suffix), __VA_ARGS__)

/* The rest return exit codes. */
int files_print(const struct files_plan *p);
/* Appends what the plan's files contain now. */
int files_read(const struct files_plan *p, struct buf *text);
/* Changes nothing, but fails if files_merge() could not understand or change a file. */
int files_check(const struct files_plan *p);
/* Replaces each file atomically, and keeps its first version as FILE.before-quorate. */
int files_merge(const struct files_plan *p);

/* Replaces the file atomically. Only its owner can read it. */
int files_store(struct arena *a, const char *path, struct slice text);
int files_make_directory(struct arena *a, const char *directory); /* And its parents. */

#endif /* CLIENT_CONNECT_FILES_H_ */
