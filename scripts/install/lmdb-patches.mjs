// Patches that let lmdb's binding survive the termination of its thread. From that moment Node-API calls fail and no
// `finally` block runs, which the binding does not expect. Others let LMDB survive a map that cannot grow.

import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { MDB, PAGE_HEADERS, PAGE_PATCHES } from './lmdb-page-patches.mjs'
import { InstallError, root } from './steps.mjs'

const ADDON_API = 'node_modules/node-addon-api/napi-inl.h'
const UNWRAP = /(napi_unwrap\(.*\));/g

/** File, pattern and replacement. */
const PATCHES = [
  // An open synchronous transaction holds the lock that the cleanup is about to take.
  [
    'src/env.cpp',
    'void EnvWrap::cleanupStrayTxns() {',
    `$&
    while (writeTxn && !writeWorker) {
      TxnTracked* abandoned = writeTxn;
      if (abandoned->flags & TXN_ABORTABLE) mdb_txn_abort(abandoned->txn);
      writeTxn = abandoned->parent;
      delete abandoned;
      if (!writeTxn) pthread_mutex_unlock(writingLock);
    }`,
  ],
  // An environment that was created but never opened has no context.
  ['src/env.cpp', 'void EnvWrap::closeEnv(bool hasLock) {', '$& if (env && !mdb_env_get_userctx(env)) return;'],
  // This option is read last, so it is empty if reading any option has failed.
  ['src/env.cpp', 'options.Get("encryptionKey");', '$& if (encryptionKey.IsEmpty()) return Napi::Value();'],
  // A failed unwrap yields no pointer.
  ['src/txn.cpp', UNWRAP, '{ if ($1 != napi_ok) { txn = nullptr; return; } }'],
  ['src/cursor.cpp', UNWRAP, '{ if ($1 != napi_ok) return; }'],
  ['src/dbi.cpp', UNWRAP, '{ if ($1 != napi_ok) return; }'],
  [ADDON_API, /return (\(instance->\*\w+\)\(\w+\));/g, 'return instance ? $1 : Napi::Value();'],
  [ADDON_API, /^ +\(instance->\*/gm, 'if (instance) $&'],
  // Reporting a failure fails too, which must not be fatal.
  [ADDON_API, 'inline Error Error::New(napi_env env) {', '$& if (env == nullptr) return Error();'],
  [ADDON_API, /NAPI_FATAL_IF_FAILED\(.*"Error::Error", "napi_define_properties"\);/, 'if (status != napi_ok) return;'],
  [ADDON_API, 'inline void Error::ThrowAsJavaScriptException() const {', '$& if (IsEmpty()) return;'],
  [ADDON_API, /^/, '#define NODE_API_SWALLOW_UNTHROWABLE_EXCEPTIONS\n'],
  // A refused larger map would replace the one in use with a null pointer, and neither caller checks the result.
  [
    MDB,
    'MDB_last_map* last_map = malloc(sizeof(MDB_last_map));',
    `void* probe = mmap(NULL, size, PROT_READ, MAP_SHARED, env->me_fd, 0);
    if (probe == MAP_FAILED) return MDB_MAP_FULL;
    munmap(probe, size);
    $&`,
  ],
  [MDB, 'rc = mdb_env_set_mapsize(env, new_size);', '$& if (rc) goto fail;'],
  [
    MDB,
    /(?<=\t)mdb_env_set_mapsize\(env, new_size\);/,
    'if ((rc = mdb_env_set_mapsize(env, new_size))) { mdb_txn_end(txn, new_notls | MDB_END_FAIL_BEGIN); return rc; }',
  ],
]

/** @param directory a copy of the lmdb package */
export function patchLmdb(directory) {
  for (const header of PAGE_HEADERS) copyFileSync(join(root, header), join(directory, dirname(MDB), basename(header)))
  for (const [file, pattern, replacement] of [...PATCHES, ...PAGE_PATCHES]) {
    const text = readFileSync(join(directory, file), 'utf8')
    const patched = text.replace(pattern, replacement)
    if (patched === text) throw new InstallError(`lmdb's ${file} cannot be patched at ${pattern}`)
    writeFileSync(join(directory, file), patched)
  }
}
