q_test(node_placement ALONE SOURCES test_placement.c world.c memory_shelf.c LINKS node_placement)
