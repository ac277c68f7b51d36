/* The settings that a new resource should have, where a released default cannot change. Shortcuts,
 * importers and the dashboard add them. YAML and the admin API only report what is missing.
 *
 * A row applies only where its field has an effect, and where the feature level allows it. The
 * dashboard gets the rows in the schema, and evaluates them in its recommended.ts. */
#ifndef BASE_SPEC_RECOMMENDED_H_
#define BASE_SPEC_RECOMMENDED_H_

#include "base/spec/spec.h"

struct recommended {
    enum kind kind;
    const char *field;  /* Either "name" or "object.name". */
    const char *value;  /* A JSON scalar. */
    const char *unless; /* It does not apply if one of these holds: "unit=requests prepaid=true". */
    const char *beside; /* It applies only beside a field whose name contains this text. */
    const char *effect; /* A clause for users. */
    int replaced_at;    /* From this level, it is still added, but another row is advised. */
};

/* Returns NULL past the last row. */
const struct recommended *recommended_at(size_t i);
bool recommended_fits_level(const struct recommended *r, int level);
/* Returns whether @r applies to @spec, which has been mended, and @spec does not name its field. */
bool recommended_is_missing(const struct recommended *r, yyjson_val *spec, int level);
/* Writes the members kind, field, value and effect. */
void recommended_write(const struct recommended *r, struct jsonw *w);

/* Returns @spec, a JSON object, with the settings that are missing. A field that @spec sets stays,
 * and one that it sets to null is left out. Unless @report is NULL, it gets an indented line for
 * each addition. Invalid JSON is returned as it is. */
struct slice recommended_add(enum kind kind, struct slice spec, int level, struct arena *a,
                             struct buf *report);

#endif /* BASE_SPEC_RECOMMENDED_H_ */
