"""Faults that leave one server with an old or damaged copy, which it must repair from the others."""
from __future__ import annotations

import glob
import os
import shutil
import signal
import time

import disk
from faults import Round, fault
from world import Node


def start_as_told(x: Round, node: Node) -> None:
    """The node either heals or stops and names the remedy, which is then followed."""
    since = node.log_size()
    x.run(node)
    x.world.until(f"{node.name} is ready or has stopped", lambda: not node.is_up or x.world.is_ready(node))
    x.result = "healed"
    if node.is_up:
        return
    x.check_reason(node, node.process.returncode, x.world.last_words(node, since), ["--rejoin"])
    x.result, x.is_disk_lost = "rejoined", True
    x.world.configure(node, x.others(node))
    x.world.run(node, args=["--rejoin"])


@fault("older disk")
def revert_disk(x: Round) -> None:
    """The server starts from a snapshot of its volume, and so has forgotten what it acknowledged since."""
    node = x.rng.choice(x.world.nodes)
    x.world.configure(node, x.others(node))
    x.kill(node)
    disk.copy(node.data)
    x.run(node)
    x.world.until(f"{node.name} is ready", lambda: x.world.is_ready(node))
    time.sleep(x.seconds(1, 6))
    x.kill(node)
    disk.put_back(node.data)
    x.is_disk_lost = True
    start_as_told(x, node)


@fault("lost disk")
def lose_disk(x: Round) -> None:
    node = x.rng.choice(x.world.nodes)
    x.world.configure(node, x.others(node))
    x.kill(node)
    shutil.rmtree(node.data)
    x.is_disk_lost = True
    time.sleep(x.seconds(0.1, 10))
    x.run(node)


def damage_store(x: Round, store: str) -> None:
    node = x.rng.choice(x.world.nodes)
    x.mark()
    x.crashes += 1
    x.world.kill(node, x.rng.choice((signal.SIGINT, signal.SIGKILL)))
    folder = os.path.join(glob.escape(node.data), store)
    files = sorted(path for pattern in ("[0-9]*.log", "*.sst", "*.blob", "MANIFEST-*", "CURRENT")
                   for path in glob.glob(os.path.join(folder, pattern)) if disk.size_of(path) > 0)
    path, how = x.rng.choice(files), x.rng.choice(("flip", "zero", "truncate", "remove"))
    if how == "remove":
        os.unlink(path)
        x.notes.append(f"{node.name}: removed {os.path.basename(path)}")
    else:
        x.notes.append(f"{node.name}: {disk.DAMAGE[how](path, x.rng)}")
    os.sync()
    start_as_told(x, node)


@fault("damaged records")
def damage_records(x: Round) -> None:
    damage_store(x, "records")


@fault("damaged datasets")
def damage_datasets(x: Round) -> None:
    damage_store(x, "authored")
