#include "node/args.h"

#include <getopt.h>
#include <stdint.h>
#include <stdio.h>

#include "base/slice.h"
#include "node/dev.h"
#include "node/node.h"

static int args_usage(FILE *out, int code)
{
    (void)fprintf(out,
                  "quorated " NODE_VERSION "\n"
                  "usage: quorated --config FILE [--check | --rejoin | --restore FILE |\n"
                  "                               --recover [--i-know]]\n"
                  "       quorated --dev [--dir DIR] [--base-port P]\n"
                  "  --config FILE   the node's configuration (YAML)\n"
                  "  --check         check the configuration and end\n"
                  "  --rejoin        for a node whose data folder is damaged, once: puts aside\n"
                  "                  everything in data_dir and joins the cluster at\n"
                  "                  cluster.join again, under its name, as a new member that\n"
                  "                  learns everything from the others. What was put aside\n"
                  "                  (data_dir/rejoin-old) is deleted once the cluster has taken\n"
                  "                  the node in. Credit that it held stays charged. Asks\n"
                  "                  nothing, but refuses and touches nothing when cluster.join\n"
                  "                  names nobody, when this node was the only voter, or when\n"
                  "                  another process uses the folder\n"
                  "  --restore FILE  begin a new cluster from a saved snapshot; the data folder\n"
                  "                  must be empty\n"
                  "  --recover       say what a new cluster from this node's disk would lose;\n"
                  "  --i-know        with it, begin it: the majority is lost for good\n"
                  "  --dev           one node for development: makes certificates and a key,\n"
                  "                  serves the models of sim, says where everything is\n"
                  "  --dir DIR       where its state is kept (~/.local/state/quorate/dev); a\n"
                  "                  second start goes on with it\n"
                  "  --base-port P   gateway at P, admin API at P+1, peers at P+2 (8080)\n"
                  "  --version       print the version and end\n");
    return code;
}

/* Whether the words go together: what else somebody may have meant is not guessed. */
static bool args_fit(const struct node_args *a)
{
    int n = a->check + a->rejoin + (a->restore != NULL) + a->recover;

    if (a->dev) {
        return n == 0 && a->file == NULL && !a->i_know;
    }
    return a->file != NULL && n <= 1 && (!a->i_know || a->recover) && a->dir == NULL &&
           a->port == 0;
}

int args_read(int argc, char **argv, struct node_args *ret)
{
    static const struct option options[] = {{"config", required_argument, NULL, 'c'},
                                            {"check", no_argument, NULL, 'k'},
                                            {"rejoin", no_argument, NULL, 'j'},
                                            {"restore", required_argument, NULL, 'r'},
                                            {"recover", no_argument, NULL, 'q'},
                                            {"i-know", no_argument, NULL, 'i'},
                                            {"dev", no_argument, NULL, 'd'},
                                            {"dir", required_argument, NULL, 'f'},
                                            {"base-port", required_argument, NULL, 'p'},
                                            {"version", no_argument, NULL, 'v'},
                                            {"help", no_argument, NULL, 'h'},
                                            {NULL, 0, NULL, 0}};
    uint64_t port;
    int o;

    while ((o = getopt_long(argc, argv, "c:h", options, NULL)) != -1) {
        switch (o) {
        case 'c':
            ret->file = optarg;
            break;
        case 'k':
            ret->check = true;
            break;
        case 'r':
            ret->restore = optarg;
            break;
        case 'q':
            ret->recover = true;
            break;
        case 'i':
            ret->i_know = true;
            break;
        case 'j':
            ret->rejoin = true;
            break;
        case 'd':
            ret->dev = true;
            break;
        case 'f':
            ret->dir = optarg;
            break;
        case 'p':
            if (scan_u64(slice_str(optarg), DEV_PORT_MAX, &port) != 0 || port == 0) {
                return args_usage(stderr, 2);
            }
            ret->port = (unsigned)port;
            break;
        case 'v':
            (void)printf("quorated %s\n", NODE_VERSION);
            return 0;
        case 'h':
            return args_usage(stdout, 0);
        default:
            return args_usage(stderr, 2);
        }
    }
    return optind < argc || !args_fit(ret) ? args_usage(stderr, 2) : -1;
}
