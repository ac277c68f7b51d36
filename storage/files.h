/* File operations for the stores of records, datasets and scores, and the heartbeat of the threads
 * that own those stores. Thread: any that may block on a disk. */
#ifndef STORAGE_FILES_H_
#define STORAGE_FILES_H_

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

#define FILES_PATH_BYTES 4096

struct heartbeat;
/* From now on, the calling thread's disk operations in this module, in shelf.h and in kv.h are
 * marked on @h, which may be NULL. */
void files_watch(struct heartbeat *h);
/* These enclose one such operation, and may nest. */
void files_begin(void);
void files_end(void);

struct files_space {
    uint64_t free_bytes, size_bytes; /* Both are 0 if the file system does not report them. */
};
struct files_space files_space(const char *dir);
/* The disk space of the files in @dir, without its subdirectories. */
uint64_t files_bytes(const char *dir);
bool files_exist(const char *path);
bool files_any_ends_with(const char *dir, const char *suffix);
/* Whether @dir is on another file system than its parent. */
bool files_is_volume(const char *dir);

/* Deletes a file, or a directory with all that is in it. */
void files_remove(const char *path);
/* Moves the files of @dir, without its subdirectories, into the new directory @to. */
[[nodiscard]] int files_move(const char *dir, const char *to);
/* Creates a file that takes @bytes of disk space. */
[[nodiscard]] int files_allocate(const char *path, uint64_t bytes);
/* Replaces the file atomically and durably. */
[[nodiscard]] int files_save(const char *path, struct slice bytes);
[[nodiscard]] int files_load(const char *path, struct buf *out);

#endif /* STORAGE_FILES_H_ */
