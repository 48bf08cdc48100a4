// Hooks that the project's build of LMDB calls to identify its process, to seal pages and to verify them.
// A patch in scripts/install/lmdb-patches includes this file in mdb.c, after LMDB's own types.
//
// A call that reaches a corrupt page returns MDB_CORRUPTED. The transaction stays usable if the call changed nothing.
#pragma once

#include <sys/random.h>

#include "lmdb_page.h"

_Static_assert(PAGEHDRSZ == kPageHeaderBytes && offsetof(MDB_page, mp_pad) == kPageSealAt, "the layout of a page");
_Static_assert(PAGEHDRSZ + offsetof(MDB_meta, mm_dbs[MAIN_DBI].md_pad) == kMetaSealAt &&
                   PAGEHDRSZ + offsetof(MDB_meta, mm_txnid) + sizeof(txnid_t) == kMetaTreesEnd,
               "the layout of a meta page");

// --- The reader table

static pid_t millrace_chosen_id;

static void millrace_choose_id(void) {
  uint32_t bits = 0;
  if (getrandom(&bits, sizeof(bits), GRND_NONBLOCK) != sizeof(bits)) {
    struct timespec now = {0};
    clock_gettime(CLOCK_REALTIME, &now);
    bits = (uint32_t)now.tv_nsec;
  }
  // The ID lies above every real PID, which other builds of LMDB use.
  const uint32_t first = 1u << 30;
  millrace_chosen_id = (pid_t)(first + bits % first);
}

// Takes the place of getpid(). All threads of a process get the same random number.
static pid_t millrace_reader_id(void) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, millrace_choose_id);
  return millrace_chosen_id;
}

// --- Writing

// A transaction that creates a table seals nothing, because it may run before the directory's format is upgraded. An
// earlier release could then still change the pages without renewing their seals.
static bool millrace_seals(const MDB_txn* txn) {
  for (MDB_dbi dbi = CORE_DBS; dbi < txn->mt_numdbs; dbi++) {
    if (txn->mt_dbflags[dbi] & DB_NEW) return false;
  }
  return true;
}

// The reference to a page that this transaction writes.
static pgno_t millrace_reference(const MDB_txn* txn, pgno_t number) {
  return millrace_seals(txn) ? LmdbReference(number, LmdbVersion(txn->mt_txnid)) : number;
}

// A table's record keeps the version of its root in a field that only tables with duplicate keys use.
static void millrace_set_root(MDB_cursor* cursor, pgno_t reference) {
  cursor->mc_db->md_root = LmdbPageOf(reference);
  if (cursor->mc_dbi >= CORE_DBS) cursor->mc_db->md_pad = LmdbVersionOf(reference);
}

// Makes the root's only child the root. The child may be older than the last commit, whatever the meta page says.
static void millrace_promote_child(MDB_cursor* cursor, pgno_t reference) {
  millrace_set_root(cursor, reference);
  if (cursor->mc_dbi < CORE_DBS) cursor->mc_txn->mt_dbs[MAIN_DBI].md_pad = 0;
}

// Whether the transaction has allocated the page, and holds it in memory.
static bool millrace_is_allocated(const MDB_txn* txn, pgno_t number) {
  const MDB_ID2L dirty = txn->mt_u.dirty_list;
  const unsigned at = mdb_mid2l_search(dirty, number);
  return at <= dirty[0].mid && dirty[at].mid == number;
}

// Call before the commit writes its pages. Chooses the mark for the seal of the meta page.
static void millrace_mark_roots(MDB_txn* txn) {
  uint32_t mark = kMetaMarkOwnRoots;
  for (MDB_dbi dbi = 0; dbi < CORE_DBS; dbi++) {
    const pgno_t root = txn->mt_dbs[dbi].md_root;
    if (root != P_INVALID && !millrace_is_allocated(txn, root)) mark = kMetaMark;
  }
  txn->mt_dbs[MAIN_DBI].md_pad = mark << 16;
}

// LMDB reuses its buffers, so the unused part of a new large value's pages may hold rows that were deleted.
static void millrace_clear_tail(const MDB_env* env, MDB_page* page, size_t used) {
  memset((char*)METADATA(page) + used, 0, (size_t)page->mp_pages * env->me_psize - PAGEHDRSZ - used);
}

// If `key` is the first of the cursor's leaf, the separator before that leaf becomes a prefix of `key`. The cursor's
// pages must be writable. The separator never grows, so no page splits.
static void millrace_renew_separator(MDB_cursor* cursor, const MDB_val* key) {
  const unsigned short leaf = cursor->mc_top;
  while (cursor->mc_top > 0 && cursor->mc_ki[cursor->mc_top] == 0) cursor->mc_top--;
  if (cursor->mc_top < leaf && cursor->mc_ki[cursor->mc_top] > 0) {
    MDB_node* const node = NODEPTR(cursor->mc_pg[cursor->mc_top], cursor->mc_ki[cursor->mc_top]);
    const uint8_t *const old = NODEKEY(node), *const first = key->mv_data;
    size_t common = 0;
    while (common < NODEKSZ(node) && common < key->mv_size && old[common] == first[common]) common++;
    MDB_val separator = {common + 1, key->mv_data};
    if (common < NODEKSZ(node) && common < key->mv_size) mdb_update_key(cursor, &separator);
  }
  cursor->mc_top = leaf;
}

// Call after the last change to the page. Also clears the gap before its nodes, where deleted rows would stay.
static void millrace_seal_page(const MDB_env* env, MDB_page* page, bool seals) {
  const uint8_t* const bytes = (const uint8_t*)page;
  if (!IS_OVERFLOW(page)) memset((char*)page + PAGEBASE + page->mp_lower, 0, SIZELEFT(page));
  if (!seals || (IS_OVERFLOW(page) && !(page->mp_flags & kFreeListPage))) {
    page->mp_flags &= ~kSealedPage;
    return;
  }
  page->mp_flags |= kSealedPage;
  page->mp_pad = IS_OVERFLOW(page) ? LmdbLargeValueSeal(bytes, env->me_psize, page->mp_pages)
                                   : LmdbTreeSeal(bytes, env->me_psize, UINT64_MAX);
}

static void millrace_seal_meta(MDB_meta* meta, bool seals) {
  meta->mm_dbs[MAIN_DBI].md_pad = seals ? LmdbMetaSeal((const uint8_t*)meta->mm_dbs) : 0;
}

static void millrace_mark_free_list(const MDB_cursor* cursor, MDB_page* page) {
  if (cursor->mc_dbi == FREE_DBI) page->mp_flags |= kFreeListPage;
}

// Writes the second meta page of a compacted copy again, once the copy's root is known. LMDB predicts the root from the
// number of free pages, which is wrong if a page has leaked. `page` is an aligned buffer.
static int millrace_finish_copy(const MDB_env* env, HANDLE fd, MDB_page* page, const MDB_meta* predicted, pgno_t root) {
  MDB_meta* const meta = METADATA(page);
  memset(page, 0, env->me_psize);
  page->mp_pgno = 1;
  page->mp_flags = P_META;
  *meta = *predicted;
  meta->mm_last_pg = meta->mm_dbs[MAIN_DBI].md_root = root;
  meta->mm_dbs[MAIN_DBI].md_pad = 0;
  millrace_seal_meta(meta, predicted->mm_dbs[MAIN_DBI].md_pad != 0);
  const ssize_t written = pwrite(fd, page, env->me_psize, env->me_psize);
  return written == (ssize_t)env->me_psize ? MDB_SUCCESS : written < 0 ? errno : EIO;
}

// --- Reading

// Whether the transaction holds the page in memory, where the file cannot have changed it.
static bool millrace_is_dirty(const MDB_txn* txn, const MDB_page* page, pgno_t number) {
  if (txn->mt_flags & MDB_TXN_RDONLY) return false;
  const MDB_ID2L dirty = txn->mt_u.dirty_list;
  if (dirty[0].mid == 0 || !IS_DIRTY_NW(txn, page)) return false;
  const unsigned at = mdb_mid2l_search(dirty, number);
  return at <= dirty[0].mid && dirty[at].mptr == page;
}

// Gets and verifies a branch or a leaf. `level` is 0 for the root. The cursor of a compacting copy has no table (mc_db)
// until the cursor reaches a leaf.
static int millrace_tree_page(MDB_cursor* cursor, pgno_t reference, unsigned level, MDB_page** found) {
  const pgno_t number = LmdbPageOf(reference);
  const MDB_txn* const txn = cursor->mc_txn;
  MDB_page* page;
  if (number < NUM_METAS || number >= txn->mt_next_pgno) return MDB_CORRUPTED;
  const int rc = MDB_PAGE_GET(cursor, number, 1, &page);
  if (rc != MDB_SUCCESS) return rc;
  if (millrace_is_dirty(txn, page, number)) {
    if (IS_OVERFLOW(page)) return MDB_CORRUPTED;
  } else {
    const uint8_t* const bytes = (const uint8_t*)page;
    const bool in_free_list = cursor->mc_db == &txn->mt_dbs[FREE_DBI];
    if (!LmdbIsTreePage(bytes, txn->mt_env->me_psize, reference, txn->mt_next_pgno, in_free_list)) return MDB_CORRUPTED;
    if (cursor->mc_db != NULL && IS_LEAF(page) != (level + 1 == cursor->mc_db->md_depth)) return MDB_CORRUPTED;
    // LMDB would change a recent page in place. Only a spilled page may carry this transaction's ID.
    const bool is_recent = LmdbIsSealed(bytes) ? IS_DIRTY_NW(txn, page) : IS_MUTABLE(txn, page);
    if (is_recent && !(txn->mt_flags & MDB_TXN_RDONLY)) return MDB_CORRUPTED;
  }
  *found = page;
  return MDB_SUCCESS;
}

// As millrace_tree_page(), for the root of the cursor's tree.
static int millrace_root_page(MDB_cursor* cursor, const MDB_db* tree, MDB_page** found) {
  const MDB_txn* const txn = cursor->mc_txn;
  const bool is_table = cursor->mc_dbi >= CORE_DBS;
  MDB_page* page;
  const int rc = millrace_tree_page(cursor, LmdbReference(tree->md_root, is_table ? tree->md_pad : 0), 0, &page);
  if (rc != MDB_SUCCESS) return rc;
  const txnid_t commit = (txn->mt_flags & MDB_TXN_RDONLY) ? txn->mt_txnid : txn->mt_txnid - 1;
  const bool has_own_roots = txn->mt_dbs[MAIN_DBI].md_pad >> 16 == kMetaMarkOwnRoots;
  if (!is_table && has_own_roots && page->mp_txnid < commit) return MDB_CORRUPTED;
  *found = page;
  return MDB_SUCCESS;
}

// Whether the header of a large value agrees with the leaf. If not, either may be wrong, so the value's pages are
// neither overwritten nor freed.
static bool millrace_is_large_value(const MDB_txn* txn, const MDB_page* page, const MDB_ovpage* named) {
  if (page->mp_pgno != named->op_pgno || !IS_OVERFLOW(page) || page->mp_pages != named->op_pages) return false;
  if (!IS_MUTABLE(txn, page) || millrace_is_dirty(txn, page, named->op_pgno)) return true;
  return page->mp_txnid == txn->mt_txnid && named->op_txnid == txn->mt_txnid;
}

// `named` and `page` are null for a value that is stored in its leaf. Only free-list records are verified here, because
// all other values have checksums of their own. A stale value reads as empty, which fails that checksum and still lets
// the row be replaced or deleted.
static int millrace_check_value(const MDB_cursor* cursor, MDB_val* value, const MDB_ovpage* named,
                                const MDB_page* page) {
  const MDB_txn* const txn = cursor->mc_txn;
  if (page != NULL && LmdbIsStaleValue((const uint8_t*)page, named->op_pgno, named->op_txnid)) {
    // The binding looks at the first byte even of an empty value.
    *value = (MDB_val){0, ""};
  }
  if (cursor->mc_dbi != FREE_DBI) return MDB_SUCCESS;
  const MDB_page* const leaf = cursor->mc_pg[cursor->mc_top];
  if (page == NULL ? millrace_is_dirty(txn, leaf, leaf->mp_pgno) : millrace_is_dirty(txn, page, named->op_pgno)) {
    return MDB_SUCCESS;
  }
  const bool is_intact = LmdbIsFreeRecord(value->mv_data, value->mv_size, (const uint8_t*)page, txn->mt_env->me_psize,
                                          page == NULL ? 0 : named->op_pages, txn->mt_next_pgno);
  return is_intact ? MDB_SUCCESS : MDB_CORRUPTED;
}

// Verifies the path from a branch's child down to the first leaf under it. `level` is that of the child.
static int millrace_check_first_leaf(MDB_cursor* cursor, MDB_page* branch, unsigned child, unsigned level) {
  for (MDB_page* page = branch; IS_BRANCH(page); child = 0, level++) {
    if (level >= CURSOR_STACK) return MDB_CORRUPTED;
    const int rc = millrace_tree_page(cursor, NODEPGNO(NODEPTR(page, child)), level, &page);
    if (rc != MDB_SUCCESS) return rc;
  }
  return MDB_SUCCESS;
}

// Verifies the neighbours that LMDB reads after it has removed the cursor's row: to rebalance the tree, or to move the
// cursor to the next leaf. An error after the removal would abort the transaction.
static int millrace_check_removal(MDB_cursor* cursor) {
  const MDB_env* const env = cursor->mc_txn->mt_env;
  MDB_page* const leaf = cursor->mc_pg[cursor->mc_top];
  const unsigned index = cursor->mc_ki[cursor->mc_top];
  const MDB_node* const node = NODEPTR(leaf, index);
  const size_t value_bytes = (node->mn_flags & F_BIGDATA) ? sizeof(MDB_ovpage) : NODEDSZ(node);
  const size_t removed = EVEN(NODESIZE + NODEKSZ(node) + value_bytes) + sizeof(indx_t);
  const size_t room = env->me_psize - PAGEHDRSZ;
  const bool is_underfull = 1000 * (room - SIZELEFT(leaf) - removed) / room < FILL_THRESHOLD;
  bool reads_neighbours = is_underfull || index + 1 == NUMKEYS(leaf);
  for (unsigned level = cursor->mc_top; reads_neighbours && level > 0; level--) {
    MDB_page* const parent = cursor->mc_pg[level - 1];
    const unsigned own = cursor->mc_ki[level - 1], count = NUMKEYS(parent);
    for (unsigned child = own > 0 ? own - 1 : 0; child <= own + 1 && child < count; child++) {
      const int rc = millrace_check_first_leaf(cursor, parent, child, level);
      if (rc != MDB_SUCCESS) return rc;
    }
    reads_neighbours = count <= 2 || own + 1 == count;
  }
  return MDB_SUCCESS;
}
