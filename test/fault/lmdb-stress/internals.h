// What the stress test needs of LMDB beyond its API.
#pragma once

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

#include "lmdb.h"

#define REQUIRE(condition, ...)                       \
  do {                                                \
    if (condition) break;                             \
    fprintf(stderr, "\n%s:%d: ", __FILE__, __LINE__); \
    fprintf(stderr, __VA_ARGS__);                     \
    fputc('\n', stderr);                              \
    abort();                                          \
  } while (false)

#define SUCCEED(call)                                                      \
  do {                                                                     \
    const int result = (call);                                             \
    REQUIRE(result == MDB_SUCCESS, "%s: %s", #call, mdb_strerror(result)); \
  } while (false)

#ifdef __cplusplus
extern "C" {
#endif

// Aborts unless each page of the reader's snapshot is either in one tree or once on the free list.
void AccountForPages(MDB_txn* reader);

// Makes a new write transaction spill at this many dirty pages, as a checkpoint does at 512 MiB.
void LimitDirtyPages(MDB_txn* writer, unsigned pages);

// Makes the reader's slot name an earlier commit, as it does for a moment if the reader was interrupted as it began.
void BackdateReader(MDB_txn* reader, unsigned commits);

// Puts the environment in the state that follows a failed write of a meta page.
void Disable(MDB_env* env);

// While set, LMDB gets no new mapping, so its map cannot grow.
extern bool refuses_maps;

#ifdef __cplusplus
}
#endif
