#include "storage/damage.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "storage/files.h"
#include "storage/verify.h"

int damage_status(char *why, struct errmsg *err)
{
    static const char *const signs[] = {"orruption", "No such file", "NotFound", "While pread"};
    int rv = Q_EIO;

    if (why == NULL) {
        return 0;
    }
    for (size_t i = 0; i < ARRAY_LEN(signs); i++) {
        rv = strstr(why, signs[i]) != NULL ? Q_ECORRUPT : rv;
    }
    errmsg_set(err, "%s", why);
    rocksdb_free(why);
    return rv;
}

int damage_check(const char *dir, struct errmsg *err)
{
    char current[FILES_PATH_BYTES];
    int rv;

    (void)snprintf(current, sizeof current, "%s/CURRENT", dir);
    if (!files_exist(current)) {
        if (!files_any_ends_with(dir, ".sst") && !files_any_ends_with(dir, ".log")) {
            return 0;
        }
        errmsg_set(err, "file %s is missing", current);
        return Q_ECORRUPT;
    }
    if (files_any_ends_with(dir, ".sst") && !files_any_ends_with(dir, ".log")) {
        errmsg_set(err, "the write-ahead log of %s is missing", dir);
        return Q_ECORRUPT;
    }
    files_begin();
    rv = verify_files(dir, NULL, err);
    files_end();
    return rv;
}

/* RocksDB may abort on files that make no sense to it. The marker keeps that from recurring at
 * every start. */
bool damage_repair(const rocksdb_options_t *options, const char *dir)
{
    char marker[FILES_PATH_BYTES];
    char *why = NULL;

    (void)snprintf(marker, sizeof marker, "%s/REPAIRING", dir);
    if (files_exist(marker) || files_save(marker, SLICE("")) != 0) {
        return false;
    }
    files_begin();
    rocksdb_repair_db(options, dir, &why);
    files_end();
    files_remove(marker);
    return damage_status(why, NULL) == 0;
}
