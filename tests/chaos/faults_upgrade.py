"""A rolling upgrade from the previous release, a rollback and a second upgrade, all while the clients work."""
from __future__ import annotations

import time

from faults import Round, fault
from faults_progress import restart
from world import Failed


def roll(x: Round, program: str) -> None:
    for node in x.rng.sample(x.world.nodes, len(x.world.nodes)) + x.world.gateways:
        node.program = program
        restart(x, node)
        x.world.until("all copies are complete", x.world.has_all_copies)
        time.sleep(x.seconds(1, 4))
        x.world.equal_states(x.world.status(x.world.leader())["commit_index"])


@fault("upgrade and roll back", "previous", stage="previous")
def upgrade(x: Round) -> None:
    world = x.world
    previous = world.nodes[0].program
    world.until_all_features()
    level = world.status(world.leader())["feature_level"]
    world.client.must(world.leader(), "POST", "cluster/hold", {})
    x.mark()
    for program in (x.program, previous, x.program):
        roll(x, program)
        if (now := world.status(world.leader())["feature_level"]) != level:
            raise Failed(f"the feature level was held at {level} and is {now}")
    world.until("the upgrade is finalized", lambda: world.client.must(world.leader(), "POST", "cluster/finalize", {}))
    world.until_all_features()
    time.sleep(x.seconds(1, 4))
    x.result = f"level {level} to {world.status(world.leader())['feature_level']}"
    x.is_tainted = True  # The next round needs a cluster of the previous release again.
