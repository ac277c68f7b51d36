#include "node/admin/describe/link_metrics.h"

void link_metrics_print_head(struct buf *out)
{
    buf_add_str(out, "# HELP quorate_cluster_link_failed 1 for each link that has failed "
                     "between two running nodes.\n# TYPE quorate_cluster_link_failed gauge\n");
}

void link_metrics_print(struct slice node, struct slice peer, struct buf *out)
{
    /* A node's name has no character that a label must escape. */
    buf_printf(out, "quorate_cluster_link_failed{node=\"%.*s\",peer=\"%.*s\"} 1\n", SLICE_FMT(node),
               SLICE_FMT(peer));
}
