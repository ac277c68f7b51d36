q_test(storage_ahead SOURCES test_ahead.c folder.c LINKS storage)
q_test(storage_chunks SOURCES test_chunks.c folder.c LINKS storage)
q_test(storage_damage LONG SOURCES test_damage.c folder.c LINKS storage)
q_test(storage_db LONG ALONE SOURCES test_db.c folder.c LINKS storage)
