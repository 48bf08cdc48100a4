// Patches that make LMDB seal its pages and verify them, by calling native/src/storage/lmdb_hooks.h, and that let it
// survive the errors which follow. The form of a patch is that of lmdb-patches.mjs.

export const MDB = 'dependencies/lmdb/libraries/liblmdb/mdb.c'
/** They are copied beside mdb.c. */
export const PAGE_HEADERS = ['native/src/storage/lmdb_page.h', 'native/src/storage/lmdb_hooks.h']

const SEALING = [
  ['/** assert(3) variant in cursor context */', '#include "lmdb_hooks.h"\n$&'],
  ['dp->mp_txnid = txn->mt_txnid;', '$& millrace_seal_page(env, dp, millrace_seals(txn));'],
  ['np->mp_flags |= flags;', '$& millrace_mark_free_list(mc, np);'],
  ['np->mp_flags |= np_flags;', '$& millrace_mark_free_list(mc, np);'],
  ['meta.mm_txnid = txn->mt_txnid;', '$& millrace_seal_meta(&meta, millrace_seals(txn));'],
  ['meta.mm_txnid = metab.mm_txnid;', '$& millrace_seal_meta(&meta, millrace_seals(txn));'],
]

const VERIFYING = [
  [/MDB_PAGE_GET\(mc, (NODEPGNO\(\w+\)), 1, &mp\)/g, 'millrace_tree_page(mc, $1, mc->mc_snum, &mp)'],
  [
    /MDB_PAGE_GET\(mc, (NODEPGNO\(node\)), 1, (&mn\.mc_pg\[mn\.mc_top\])\)/g,
    'millrace_tree_page(mc, $1, mn.mc_top, $2)',
  ],
  ['MDB_PAGE_GET(mc, root, 1, &mc->mc_pg[0])', 'millrace_tree_page(mc, root, 0, &mc->mc_pg[0])'],
  ['MDB_PAGE_GET(mc, mc->mc_db->md_root, 1,', 'millrace_tree_page(mc, mc->mc_db->md_root, 1,'],
  [
    /(?<=data->mv_data = NODEDATA\(leaf\);\s+)return MDB_SUCCESS;/,
    'return millrace_check_value(mc, data, NULL, NULL);',
  ],
  [/(?<=MC_SET_OVPG\(mc, omp\);\s+)return MDB_SUCCESS;/, 'return millrace_check_value(mc, data, &ovp, omp);'],
  [
    'if (ovpages >= dpages && IS_MUTABLE(mc->mc_txn, omp)) {',
    `const bool is_known = millrace_is_large_value(mc->mc_txn, omp, &ovp);
    if (is_known && ovpages >= dpages && IS_MUTABLE(mc->mc_txn, omp)) {`,
  ],
  ['(rc2 = mdb_ovpage_free(mc, omp)) != MDB_SUCCESS', 'is_known && $&'],
  ['(rc = mdb_ovpage_free(mc, omp))', '(millrace_is_large_value(mc->mc_txn, omp, &ovp) && $&)'],
  ['rc = mdb_cursor_set(&mc, key, xdata, op, &exact);', '$& if (rc == 0) rc = millrace_check_removal(&mc);'],
]

/** The code of the free list does not expect these calls to fail. */
const FREE_LIST = [
  ['op = MDB_NEXT; // now iterate forwards', 'if (rc && rc != MDB_NOTFOUND) goto fail; $&'],
  ['*(pgno_t*)data.mv_data = 0;', 'if (rc) return rc; $&'],
  [/(?<=MDB_SET_RANGE\);\s+)if \(rc\) break;/, 'if (rc && rc != MDB_NOTFOUND) return rc; $&'],
  ['rc = mdb_cursor_get(&mc, &key, &data, MDB_SET_KEY);', '$& if (rc == MDB_CORRUPTED) break;'],
]

/** A compacted copy has seals where its original has them, so a backup keeps the format of its directory. */
const COPYING = [
  ['MDB_PAGE_GET(&mc, *pg, 1, &mc.mc_pg[0])', 'millrace_tree_page(&mc, *pg, 0, &mc.mc_pg[0])'],
  ['/* Make cursor pages writable */', 'MDB_db walked = {.md_depth = mc.mc_snum}; mc.mc_db = &walked; $&'],
  ['MDB_PAGE_GET(&mc, pg, 1, &mp)', 'millrace_tree_page(&mc, pg, mc.mc_snum, &mp)'],
  ['mo->mp_txnid = 1;', '$& millrace_seal_page(my->mc_env, mo, mo->mp_flags & kSealedPage);'],
  ['my.mc_wlen[0] = env->me_psize * NUM_METAS;', 'predicted = *mm; $&'],
  ['pgno_t root, new_root;', 'pgno_t root = P_INVALID, new_root; MDB_meta predicted;'],
  ['if (rc == MDB_SUCCESS && root != new_root) {', 'if (false) {'],
  [
    'rc = THREAD_FINISH(thr);',
    `$& if (!rc && !my.mc_error && root != P_INVALID)
      rc = millrace_finish_copy(env, fd, (MDB_page*)my.mc_wbuf[0], &predicted, root);`,
  ],
]

/** A value that cannot be decompressed reads as empty, which fails its checksum. Its bytes stay out of the log. */
const AS_EMPTY = '{ data.mv_size = 0; isValid = true; return; }'
const DECOMPRESSING = [
  [/fprintf\(stderr, "Unknown status byte.*/, AS_EMPTY],
  ['data.mv_data = decompressTarget;', `if (uncompressedLength / 255 > compressedLength) ${AS_EMPTY} $&`],
  [/fprintf\(stderr, "Failed to decompress data.*/, AS_EMPTY],
]

export const PAGE_PATCHES = [
  ...[...SEALING, ...VERIFYING, ...FREE_LIST, ...COPYING].map(patch => [MDB, ...patch]),
  ...DECOMPRESSING.map(patch => ['src/compression.cpp', ...patch]),
]
