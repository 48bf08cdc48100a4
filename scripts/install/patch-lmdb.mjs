// Applies the patch files to a copy of the lmdb package, in the order of their names. The `diff` package applies them,
// so that an installation does not need the system's `patch`.

import { copyFileSync, cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename, dirname, join } from 'node:path'
import { packageDirectory } from './npm-packages.mjs'
import { InstallError, root } from './steps.mjs'

const PATCHES = 'scripts/install/lmdb-patches'
/** The patched mdb.c includes these files. */
const HEADERS = ['page', 'hooks', 'free_list'].map(name => `native/src/storage/lmdb_${name}.h`)
export const PATCH_INPUTS = ['scripts/install/patch-lmdb.mjs', PATCHES, ...HEADERS]

export function addonApiDirectory() {
  return dirname(createRequire(join(packageDirectory('lmdb'), 'package.json')).resolve('node-addon-api'))
}

/**
 * Works on a copy, because package managers share the files in node_modules between projects.
 * @param {string} directory receives lmdb's sources, with node-addon-api in its node_modules
 * @throws {InstallError} unless every line of every hunk matches, context included
 */
export async function copyPatchedLmdb(directory) {
  for (const name of ['binding.gyp', 'src', 'dependencies']) {
    cpSync(join(packageDirectory('lmdb'), name), join(directory, name), { recursive: true })
  }
  cpSync(addonApiDirectory(), join(directory, 'node_modules/node-addon-api'), { recursive: true })
  // A build tool may be installed after this module has loaded.
  const { applyPatch, parsePatch } = await import('diff')
  for (const header of HEADERS) {
    copyFileSync(join(root, header), join(directory, 'dependencies/lmdb/libraries/liblmdb', basename(header)))
  }
  const names = readdirSync(join(root, PATCHES)).filter(name => name.endsWith('.patch'))
  for (const name of names.sort()) {
    for (const change of parsePatch(readFileSync(join(root, PATCHES, name), 'utf8'))) {
      const file = change.newFileName.replace(/^b\//, '')
      const patched = applyPatch(readFileSync(join(directory, file), 'utf8'), change)
      if (patched === false) throw new InstallError(`${PATCHES}/${name} does not apply to lmdb's ${file}`)
      writeFileSync(join(directory, file), patched)
    }
  }
}
