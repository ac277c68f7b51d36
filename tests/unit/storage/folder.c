#include "tests/unit/storage/folder.h"

#include <dirent.h>
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/mem.h"
#include "tests/unit/scratch.h"

static void folder_on_fatal(const char *why)
{
    fail_msg("%s", why);
}

static void folder_empty(const char *dir)
{
    DIR *d = opendir(dir);
    struct dirent *e;
    char path[1024];

    while (d != NULL && (e = readdir(d)) != NULL) {
        (void)snprintf(path, sizeof path, "%s/%s", dir, e->d_name);
        (void)unlink(path);
    }
    if (d != NULL) {
        (void)closedir(d);
    }
}

void folder_remove(const char *dir)
{
    folder_empty(dir);
    (void)rmdir(dir);
}

void folder_init(struct folder *f)
{
    *f = (struct folder){.loop = loop_new(clock_system())};
    assert_true(scratch_create(f->dir));
    f->mailbox = mailbox_new(f->loop);
}

void folder_deinit(struct folder *f)
{
    if (f->db != NULL) {
        folder_close(f);
    }
    folder_remove(f->dir);
    mailbox_close(f->mailbox);
    loop_run(f->loop);
    loop_free(f->loop);
}

int folder_open(struct folder *f, struct errmsg *err)
{
    const struct db_cfg cfg = {.dir = f->dir,
                               .on_fatal = folder_on_fatal,
                               .write_buffer_bytes =
                                   f->write_buffer_bytes > 0 ? f->write_buffer_bytes : 64 << 10};

    f->db = NULL;
    return db_open(&cfg, &f->db, err);
}

void folder_close(struct folder *f)
{
    db_close(f->db);
    f->db = NULL;
}

struct folder_write {
    struct db_write write;
    struct folder *f;
};

static void folder_written(struct db_write *w)
{
    struct folder *f = CONTAINER_OF(w, struct folder_write, write)->f;

    if (--f->open_writes == 0) {
        loop_stop(f->loop);
    }
}

void folder_write(struct folder *f, struct batch *b)
{
    struct folder_write w = {.write = {.batch = b, .reply = f->mailbox, .cb = folder_written},
                             .f = f};

    f->open_writes++;
    db_write(f->db, &w.write);
    loop_run(f->loop);
}

static bool folder_row(void *arg, struct slice key, struct slice value)
{
    uint64_t *sum = arg;
    uint64_t row = crypto_crc32c(0, key.p, key.n);

    row = row << 32 | crypto_crc32c(crypto_crc32c(7, key.p, key.n), value.p, value.n);
    *sum = (*sum ^ row) * 0x9e3779b97f4a7c15ull + 1;
    return true;
}

int folder_digest(struct folder *f, uint64_t *ret, struct errmsg *err)
{
    uint64_t sum = 0;
    int rv = 0;

    for (int cf = 0; cf < DB_CF_N_ && rv == 0; cf++) {
        rv = db_scan(f->db, (enum db_cf)cf, SLICE(""), folder_row, &sum, err);
    }
    *ret = sum;
    return rv;
}

/* False: it is not there any more. */
static bool folder_copy_file(const char *from, const char *to)
{
    char bytes[65536];
    FILE *in = fopen(from, "re"), *out;
    size_t n;

    if (in == NULL) {
        assert_int_equal(errno, ENOENT);
        return false;
    }
    out = fopen(to, "we");
    assert_non_null(out);
    while ((n = fread(bytes, 1, sizeof bytes, in)) > 0) {
        assert_int_equal(fwrite(bytes, 1, n, out), n);
    }
    (void)fclose(in);
    assert_int_equal(fclose(out), 0);
    return true;
}

void folder_each(const char *dir, const char *prefix, const char *suffix,
                 void (*each)(void *arg, const char *name), void *arg)
{
    DIR *d = opendir(dir);
    struct dirent *e;

    assert_non_null(d);
    while ((e = readdir(d)) != NULL) {
        size_t n = strlen(e->d_name), s = strlen(suffix);
        if (e->d_name[0] != '.' && strncmp(e->d_name, prefix, strlen(prefix)) == 0 && n >= s &&
            strcmp(e->d_name + n - s, suffix) == 0) {
            each(arg, e->d_name);
        }
    }
    (void)closedir(d);
}

struct folder_pair {
    const char *from, *to;
    bool all;     /* No file has gone meanwhile. */
    uint64_t sum; /* Of names and sizes: in no order. */
};

static void folder_look_one(void *arg, const char *name)
{
    struct folder_pair *p = arg;
    char path[1024];
    struct stat st;

    (void)snprintf(path, sizeof path, "%s/%s", p->from, name);
    if (stat(path, &st) == 0) {
        uint32_t n = crypto_crc32c(0, name, strlen(name));
        p->sum += ((uint64_t)n << 32) + crypto_crc32c(n, &st.st_size, sizeof st.st_size);
    }
}

static void folder_copy_one(void *arg, const char *name)
{
    struct folder_pair *p = arg;
    char from[1024], to[1024];

    (void)snprintf(from, sizeof from, "%s/%s", p->from, name);
    (void)snprintf(to, sizeof to, "%s/%s", p->to, name);
    p->all = folder_copy_file(from, to) && p->all;
}

void folder_copy(const char *from, const char *to)
{
    struct folder_pair p = {.from = from, .to = to};
    uint64_t before;

    (void)mkdir(to, 0700);
    do {
        folder_empty(to);
        p.sum = 0;
        p.all = true;
        folder_each(from, "", "", folder_look_one, &p);
        before = p.sum;
        folder_each(from, "", "", folder_copy_one, &p);
        p.sum = 0;
        folder_each(from, "", "", folder_look_one, &p);
    } while (!p.all || p.sum != before); /* The database was at work in it. */
}

size_t folder_records_end(const char *path)
{
    FILE *f = fopen(path, "re");
    size_t end = 0, at = 0;
    int c;

    assert_non_null(f);
    while ((c = fgetc(f)) != EOF) {
        at++;
        end = c != 0 ? at : end;
    }
    (void)fclose(f);
    return end;
}
