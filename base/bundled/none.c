#include "base/bundled/bundled.h"

const struct bundled_file bundled_ca_roots = {"", 0};
const struct bundled_zone bundled_zones[] = {{.name = NULL}};
