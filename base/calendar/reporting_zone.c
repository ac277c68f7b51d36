#include "base/calendar/reporting_zone.h"

#include <pthread.h>

#include "base/calendar/named_period.h"

static pthread_mutex_t reporting_zone_lock = PTHREAD_MUTEX_INITIALIZER;
static char reporting_zone_name[TZ_NAME_BYTES_MAX + 1];

void reporting_zone_set(struct slice name)
{
    pthread_mutex_lock(&reporting_zone_lock);
    (void)slice_copy_str(name, reporting_zone_name, sizeof reporting_zone_name);
    pthread_mutex_unlock(&reporting_zone_lock);
}

struct tz reporting_zone_load(struct arena *a)
{
    struct slice name;
    struct tz zone;

    pthread_mutex_lock(&reporting_zone_lock);
    name = arena_slice(a, slice_str(reporting_zone_name));
    pthread_mutex_unlock(&reporting_zone_lock);
    return name.n > 0 && tz_load(name, a, &zone, NULL) == 0 ? zone : (struct tz){0};
}

bool reporting_zone_resolve(struct slice *since, struct slice *until, struct arena *a)
{
    struct tz zone;

    if (!named_period_is(*since) && !named_period_is(*until)) {
        return true;
    }
    zone = reporting_zone_load(a);
    return named_period_resolve(since, until, clock_cluster_ms(clock_system()), &zone, a);
}
