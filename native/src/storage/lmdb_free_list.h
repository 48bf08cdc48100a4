// Stores LMDB's free list at a commit. A patch in scripts/install/lmdb-patches includes this file in mdb.c.
//
// The pages that the transaction has freed (mt_free_pgs) go under its own ID. The allocator has merged the records with
// keys in [me_freelist_start, me_freelist_end) into the loaded list (me_pghead), so what is left of that list replaces
// those records. A list is a count and that many entries: a page, 0 for none, or the negated length of the run that
// starts at the next entry's page.
#pragma once

// Frees the loose pages, which the transaction has allocated and then removed from their trees.
static int millrace_free_loose_pages(MDB_txn* txn) {
  MDB_env* const env = txn->mt_env;
  if (txn->mt_loose_pgs == NULL) return MDB_SUCCESS;
  const MDB_ID2L dirty = txn->mt_u.dirty_list;
  unsigned kept = 0;
  int rc = MDB_SUCCESS;
  for (unsigned i = 1; i <= dirty[0].mid; i++) {
    MDB_page* const page = dirty[i].mptr;
    if (rc != MDB_SUCCESS || !(page->mp_flags & P_LOOSE)) {
      dirty[++kept] = dirty[i];
      continue;
    }
    rc = env->me_pghead != NULL ? mdb_midl_insert(&env->me_pghead, page->mp_pgno, 1)
                                : mdb_midl_append(&txn->mt_free_pgs, page->mp_pgno);
    mdb_dpage_free(env, page);
    txn->mt_dirty_room++;
  }
  dirty[0].mid = kept;
  txn->mt_loose_pgs = NULL;
  txn->mt_loose_count = 0;
  // A negative result means that the page was free already.
  return rc < 0 ? MDB_PROBLEM : rc;
}

// Stores the first `count` pages that the transaction has freed.
static int millrace_store_freed(MDB_txn* txn, pgno_t count) {
  MDB_cursor cursor;
  MDB_val key = {sizeof(txnid_t), &txn->mt_txnid}, value = {(count + 1) * sizeof(pgno_t), NULL};
  mdb_cursor_init(&cursor, txn, FREE_DBI, NULL);
  // The call may extend and move mt_free_pgs, so the pages are copied afterwards.
  const int rc = mdb_cursor_put(&cursor, &key, &value, MDB_RESERVE);
  if (rc != MDB_SUCCESS) return rc;
  memcpy(value.mv_data, txn->mt_free_pgs, value.mv_size);
  memcpy(value.mv_data, &count, sizeof(count));
  return MDB_SUCCESS;
}

// Stores the entries from `first` to `last` of the loaded list, unless the record has them already. A run belongs to
// the record that has its page. The record's size depends only on the bounds, so a second write allocates nothing.
static int millrace_store_slice(MDB_txn* txn, txnid_t id, size_t first, size_t last, bool* changed) {
  const pgno_t* const list = txn->mt_env->me_pghead;
  const size_t bytes = (last - first + 3) * sizeof(pgno_t);
  pgno_t* const record = calloc(1, bytes);
  if (record == NULL) return ENOMEM;
  if ((ssize_t)list[first - 1] < 0) first--;
  if ((ssize_t)list[last] < 0) last--;
  record[0] = last + 1 - first;
  memcpy(record + 1, list + first, record[0] * sizeof(pgno_t));

  MDB_cursor cursor;
  MDB_val key = {sizeof(id), &id}, stored;
  mdb_cursor_init(&cursor, txn, FREE_DBI, NULL);
  int rc = mdb_cursor_get(&cursor, &key, &stored, MDB_SET);
  const bool differs = rc == MDB_SUCCESS && (stored.mv_size != bytes || memcmp(stored.mv_data, record, bytes) != 0);
  if (differs || rc == MDB_NOTFOUND) {
    *changed = true;
    rc = mdb_cursor_put(&cursor, &key, &(MDB_val){bytes, record}, 0);
  }
  free(record);
  return rc;
}

// Deletes the loaded records whose keys are at least `id`.
static int millrace_delete_loaded(MDB_txn* txn, txnid_t id, bool* changed) {
  for (;;) {
    MDB_cursor cursor;
    MDB_val key = {sizeof(id), &id};
    mdb_cursor_init(&cursor, txn, FREE_DBI, NULL);
    int rc = mdb_cursor_get(&cursor, &key, NULL, MDB_SET_RANGE);
    if (rc != MDB_SUCCESS) return rc == MDB_NOTFOUND ? MDB_SUCCESS : rc;
    if (LmdbU64(key.mv_data) >= txn->mt_env->me_freelist_end) return MDB_SUCCESS;
    *changed = true;
    rc = mdb_cursor_del(&cursor, 0);
    if (rc != MDB_SUCCESS) return rc;
  }
}

// Makes one pass over the loaded list. Each write may change the list and its range of keys, so the records are right
// only after a pass that has changed nothing.
static int millrace_store_loaded(MDB_txn* txn, bool* changed) {
  const MDB_env* const env = txn->mt_env;
  if (mdb_midl_is_empty(env->me_pghead)) env->me_pghead[0] = 0;
  const size_t length = env->me_pghead[0];
  const txnid_t start = env->me_freelist_start;
  mdb_tassert(txn, 0 < start && start < env->me_freelist_end);
  // A record takes one page if there are enough keys, because a run of free pages may be hard to find.
  const size_t slice = (length / (env->me_freelist_end - start) / env->me_maxfree_1pg + 1) * env->me_maxfree_1pg;
  txnid_t id = start;
  for (size_t done = 0; done < length; done += slice) {
    const size_t last = length - done;
    const int rc = millrace_store_slice(txn, id++, last > slice ? last - slice + 1 : 1, last, changed);
    if (rc != MDB_SUCCESS || env->me_pghead[0] != length || env->me_freelist_start != start) return rc;
  }
  return millrace_delete_loaded(txn, id, changed);
}

// Whether the runs of the loaded list descend without overlapping, and lie between the meta pages and the last page.
static bool millrace_is_loaded_list_valid(const MDB_txn* txn) {
  const pgno_t* const list = txn->mt_env->me_pghead;
  pgno_t end = txn->mt_next_pgno;
  for (size_t i = 1; list != NULL && i <= list[0]; i++) {
    if (list[i] == 0) continue;
    const pgno_t length = (ssize_t)list[i] < 0 ? -list[i++] : 1;
    if (i > list[0] || list[i] < NUM_METAS || list[i] >= end || length > end - list[i]) return false;
    end = list[i];
  }
  return true;
}

// Storing the list allocates and frees pages, so the passes repeat until one changes nothing. They come to an end
// because a dirty record is overwritten in place, and no page of the free list's tree returns to the loaded list.
static int millrace_save_free_list(MDB_txn* txn) {
  int rc = millrace_free_loose_pages(txn);
  pgno_t freed = 0;
  for (bool changed = true; changed && rc == MDB_SUCCESS;) {
    changed = freed != txn->mt_free_pgs[0];
    freed = txn->mt_free_pgs[0];
    if (changed) rc = millrace_store_freed(txn, freed);
    if (rc == MDB_SUCCESS && txn->mt_env->me_pghead != NULL) rc = millrace_store_loaded(txn, &changed);
  }
  return rc == MDB_SUCCESS && !millrace_is_loaded_list_valid(txn) ? MDB_PROBLEM : rc;
}
