// LMDB itself, and the functions that need its private types.

#define _GNU_SOURCE 1
#include "internals.h"

#include <sys/mman.h>

bool refuses_maps;

#define mmap(...) (refuses_maps ? MAP_FAILED : mmap(__VA_ARGS__))
#include "mdb.c"

typedef struct {
  MDB_txn* reader;
  // Indexed by page number. Null for a page that nothing has claimed yet.
  const char** uses;
} Ledger;

static void Claim(Ledger* ledger, pgno_t first, pgno_t count, const char* use) {
  for (pgno_t page = first; page < first + count; page++) {
    REQUIRE(page < ledger->reader->mt_next_pgno, "page %zu is %s, but lies beyond the last page", page, use);
    REQUIRE(ledger->uses[page] == NULL, "page %zu is both %s and %s", page, ledger->uses[page], use);
    ledger->uses[page] = use;
  }
}

static MDB_page* PageAt(const Ledger* ledger, pgno_t number) {
  const MDB_env* const env = ledger->reader->mt_env;
  return (MDB_page*)(env->me_map + number * env->me_psize);
}

static void ClaimFreePages(Ledger* ledger, const uint8_t* record, size_t bytes) {
  const uint64_t count = LmdbU64(record);
  REQUIRE(count < bytes / 8, "a free-list record of %zu bytes has %zu entries", bytes, count);
  pgno_t length = 1;
  for (uint64_t i = 1; i <= count; i++) {
    const int64_t entry = (int64_t)LmdbU64(record + 8 * i);
    REQUIRE(entry > 0 || length == 1, "a run of free pages has no first page");
    if (entry > 0) Claim(ledger, entry, length, "free");
    length = entry < 0 ? -entry : 1;
  }
  REQUIRE(length == 1, "a free-list record ends in the middle of a run");
}

static void ClaimTree(Ledger* ledger, const MDB_db* tree, bool is_free_list);

// Returns the number of pages, without those of other trees.
static pgno_t ClaimSubtree(Ledger* ledger, pgno_t number, bool is_free_list) {
  Claim(ledger, number, 1, "in a tree");
  MDB_page* const page = PageAt(ledger, number);
  pgno_t pages = 1;
  for (unsigned i = 0; i < NUMKEYS(page); i++) {
    MDB_node* const node = NODEPTR(page, i);
    if (IS_BRANCH(page)) {
      pages += ClaimSubtree(ledger, LmdbPageOf(NODEPGNO(node)), is_free_list);
      continue;
    }
    const void* value = NODEDATA(node);
    if (node->mn_flags & F_BIGDATA) {
      MDB_ovpage place;
      memcpy(&place, value, sizeof(place));
      Claim(ledger, place.op_pgno, place.op_pages, "in a large value");
      pages += place.op_pages;
      value = METADATA(PageAt(ledger, place.op_pgno));
    } else if (node->mn_flags & F_SUBDATA) {
      MDB_db table;
      memcpy(&table, value, sizeof(table));
      ClaimTree(ledger, &table, false);
    }
    if (is_free_list) ClaimFreePages(ledger, value, NODEDSZ(node));
  }
  return pages;
}

static void ClaimTree(Ledger* ledger, const MDB_db* tree, bool is_free_list) {
  const pgno_t found = tree->md_root == P_INVALID ? 0 : ClaimSubtree(ledger, tree->md_root, is_free_list);
  const pgno_t counted = tree->md_branch_pages + tree->md_leaf_pages + tree->md_overflow_pages;
  REQUIRE(found == counted, "a tree has %zu pages, but counts %zu", found, counted);
  // The allocator skips a free list that counts no records.
  REQUIRE((found == 0) == (tree->md_entries == 0), "a tree of %zu pages counts %zu rows", found, tree->md_entries);
}

void AccountForPages(MDB_txn* reader) {
  Ledger ledger = {reader, calloc(reader->mt_next_pgno, sizeof(char*))};
  Claim(&ledger, 0, NUM_METAS, "a meta page");
  ClaimTree(&ledger, &reader->mt_dbs[MAIN_DBI], false);
  ClaimTree(&ledger, &reader->mt_dbs[FREE_DBI], true);
  for (pgno_t page = 0; page < reader->mt_next_pgno; page++) {
    REQUIRE(ledger.uses[page] != NULL, "page %zu has leaked", page);
  }
  free(ledger.uses);
}

void LimitDirtyPages(MDB_txn* writer, unsigned pages) { writer->mt_dirty_room = pages; }

void BackdateReader(MDB_txn* reader, unsigned commits) {
  if (reader->mt_txnid > commits) reader->mt_u.reader->mr_txnid -= commits;
}

void Disable(MDB_env* env) { env->me_flags |= MDB_FATAL_ERROR; }
