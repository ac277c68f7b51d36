"""A wall clock that is wrong by more than any retention period, and is then corrected without a restart."""
from __future__ import annotations

import os
import time

from faults import Round, fault
from faults_disk import set_clock, window_ends
from faults_progress import restart, serve_new_budget
from world import Failed, Node, faketime_env

DAY = 86400


def step_clock(x: Round, node: Node, leads: bool, offset: int) -> None:
    world, path = x.world, os.path.join(node.folder, "clock")
    set_clock(path, "+0")
    restart(x, node, env=faketime_env(path))
    if leads:
        world.until(f"{node.name} leads", lambda: world.leader() is node or not world.client.admin(
            world.leader(), "POST", "cluster/transfer", {"name": node.name}))
    before = window_ends(x)
    x.mark()
    set_clock(path, f"{offset:+d}")
    time.sleep(x.rng.uniform(15, 20))
    set_clock(path, "+0")
    serve_new_budget(x, world.all_nodes, 30)
    tomorrow = time.strftime("%Y-%m-%dT%H:%M", time.gmtime(time.time() + DAY))
    if not before <= (after := window_ends(x)) <= max(before, tomorrow):
        raise Failed(f"a daily budget that reset at {before} resets at {after} after the clock was corrected")
    x.after_verify.append(lambda: restart(x, node))


@fault("clock step ahead, leader", "faketime")
def leader_ahead(x: Round) -> None:
    step_clock(x, x.rng.choice(x.world.nodes), True, 40 * DAY)


@fault("clock step back, leader", "faketime")
def leader_back(x: Round) -> None:
    step_clock(x, x.rng.choice(x.world.nodes), True, -2 * DAY)


@fault("clock step, any", "faketime")
def any_node(x: Round) -> None:
    step_clock(x, x.rng.choice(x.world.all_nodes), False, x.rng.choice((-2 * DAY, -90, 90, 3600, 400 * DAY)))
