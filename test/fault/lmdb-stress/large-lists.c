// Inserts runs of pages into LMDB's list of free pages in a random order, and compares the list with a bitmap.
// Arguments: a seed, and the first page number of each round. Prints the number of wrong lists for each round.

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "midl.h"

enum { kPages = 200, kLists = 500, kTries = 120 };

static int IsRight(MDB_IDL list, MDB_ID first, const char* expected) {
  char listed[kPages] = {0};
  for (MDB_ID i = 1; i <= list[0]; i++) {
    if (list[i] == 0) continue;
    const MDB_ID length = (intptr_t)list[i] < 0 ? -list[i++] : 1;
    if (list[i] < first || list[i] - first >= kPages || length > kPages - (list[i] - first)) return 0;
    for (MDB_ID page = 0; page < length; page++) listed[list[i] - first + page]++;
  }
  return memcmp(listed, expected, kPages) == 0;
}

static int FillsRight(MDB_ID first) {
  char is_free[kPages] = {0};
  MDB_IDL list = mdb_midl_alloc(4 * kPages);
  int is_right = 1;
  for (int i = 0; i < kTries && is_right; i++) {
    const int length = rand() % 4 == 0 ? 2 : 1, at = rand() % (kPages - length);
    if (memchr(is_free + at, 1, length) != NULL) continue;
    memset(is_free + at, 1, length);
    is_right = mdb_midl_insert(&list, first + at, length) == 0 && IsRight(list, first, is_free);
  }
  mdb_midl_free(list);
  return is_right;
}

int main(int count, char** arguments) {
  for (int round = 2; round < count; round++) {
    srand(atoi(arguments[1]));
    int wrong = 0;
    for (int i = 0; i < kLists; i++) wrong += !FillsRight(strtoull(arguments[round], NULL, 10));
    printf("%d\n", wrong);
  }
  return 0;
}
