// The native build targets: the addon with LuaJIT and zstd, and an optimized lmdb. Neither uses V8's API, so one build
// loads on every supported Node.

import { spawnSync } from 'node:child_process'
import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { dirname, join } from 'node:path'
import { manifest, packageDirectory } from './npm-packages.mjs'
import { addonApiDirectory, copyPatchedLmdb, PATCH_INPUTS } from './patch-lmdb.mjs'
import { Stamp } from './stamp.mjs'
import { InstallError, root, runStep } from './steps.mjs'
import { luaJitHeaders } from './system-packages.mjs'

const ADDON = join(root, 'native/build/Release/millrace.node')
export const LUAJIT = 'libluajit-5.1.so.2'
/** src/storage/lmdb/binding.ts loads it from here. */
const LMDB = join(root, 'native/build/lmdb')
export const ADDON_INPUTS = ['native/binding.gyp', 'native/src', 'scripts/install/native.mjs']
export const LMDB_INPUTS = ['scripts/install/native.mjs', ...PATCH_INPUTS]
export const LMDB_TOOLS = ['node-gyp', 'diff']
/** A newer compiler's warnings must not fail an installation. */
export const WARNINGS = process.env.MILLRACE_WERROR ? {} : { CXXFLAGS: '-Wno-error' }

/** The variable that lets the addon compile lmdb's copy of LZ4, whose warnings a system directory also silences. */
export function lz4IncludePath() {
  const directories = [join(packageDirectory('lmdb'), 'dependencies/lz4/lib'), process.env.CPLUS_INCLUDE_PATH]
  return { CPLUS_INCLUDE_PATH: directories.filter(Boolean).join(':') }
}

/** @param variables for the environment; compiler and linker flags add to those of the user */
export function nodeGyp(title, directory, variables) {
  const gyp = join(packageDirectory('node-gyp'), 'bin/node-gyp.js')
  const args = [gyp, 'configure', 'build', `--directory=${directory}`, `--jobs=${availableParallelism()}`]
  const env = { ...process.env }
  for (const [name, value] of Object.entries(variables)) {
    env[name] = name.endsWith('FLAGS') ? `${env[name] ?? ''} ${value}` : value
  }
  // Without local headers node-gyp downloads them.
  const prefix = dirname(dirname(process.execPath))
  if (existsSync(join(prefix, 'include/node/node_api.h'))) env.npm_config_nodedir = prefix
  return runStep(title, process.execPath, args, { env })
}

function writeLicense(name, texts) {
  mkdirSync(join(root, 'native/build/licenses'), { recursive: true })
  writeFileSync(join(root, `native/build/licenses/${name}.txt`), texts.join('\n\n'))
}

/** Distributions keep license files in different places, but the headers carry the full texts. */
function licenseComment(header) {
  const comments = readFileSync(join(luaJitHeaders(), header), 'utf8').match(/\/\*[^]*?\*\//g)
  const license = comments.find(comment => comment.includes('Permission is hereby granted'))
  if (license === undefined) throw new InstallError(`LuaJIT's ${header} contains no license`)
  return license
}

/** zstd's header only names its license, so the text comes from the distribution's package. */
function zstdLicense() {
  const packaged = ['doc/libzstd-dev/copyright', 'licenses/libzstd/LICENSE', 'licenses/zstd/LICENSE']
    .map(path => join('/usr/share', path))
    .find(existsSync)
  if (packaged !== undefined) return readFileSync(packaged, 'utf8')
  return 'zstd has the BSD license at https://github.com/facebook/zstd/blob/dev/LICENSE\n'
}

export const addonTarget = {
  tools: ['node-gyp'],
  stamp: () => new Stamp(ADDON, ADDON_INPUTS, manifest.dependencies.lmdb),
  async build() {
    const copy = join(dirname(ADDON), LUAJIT)
    rmSync(copy, { force: true })
    await nodeGyp('compiling the native addon', 'native', { ...WARNINGS, ...lz4IncludePath() })
    const library = /libluajit\S* => (\/.*) \(/.exec(spawnSync('ldd', [ADDON], { encoding: 'utf8' }).stdout)?.[1]
    if (library === undefined) throw new InstallError(`ldd does not find ${LUAJIT}; run ldconfig and try again`)
    copyFileSync(library, copy)
    writeLicense('LuaJIT', ['luajit.h', 'lua.h'].map(licenseComment))
    writeLicense('zstd', [zstdLicense()])
    // The server would prefer a release's cross-compiled build for this processor.
    rmSync(join(root, 'native/build', process.arch), { recursive: true, force: true })
  },
}

/** @param variables as for nodeGyp() */
export async function buildLmdb(title, directory, variables = {}) {
  const source = packageDirectory('lmdb')
  const read = (...path) => readFileSync(join(...path), 'utf8')
  rmSync(directory, { recursive: true, force: true })
  try {
    await copyPatchedLmdb(directory)
    await nodeGyp(title, directory, { ...variables, ENABLE_V8_FUNCTIONS: 'false', LDFLAGS: '-Wl,-z,nodelete' })
  } finally {
    for (const name of ['src', 'dependencies', 'node_modules']) {
      rmSync(join(directory, name), { recursive: true, force: true })
    }
  }
  writeFileSync(join(directory, 'version'), JSON.parse(read(source, 'package.json')).version)
  const library = join(source, 'dependencies/lmdb/libraries/liblmdb')
  writeLicense('LMDB', [read(library, 'COPYRIGHT'), read(library, 'LICENSE')])
  writeLicense('LZ4', [read(source, 'dependencies/lz4/lib/LICENSE')])
  writeLicense('lmdb-js', [read(source, 'LICENSE')])
  writeLicense('node-addon-api', [read(addonApiDirectory(), 'LICENSE.md')])
}

/** lmdb's prebuilt binary neither seals pages nor verifies them (docs/internals/storage.md#lmdb). */
export const lmdbTarget = {
  tools: LMDB_TOOLS,
  stamp: () => new Stamp(join(LMDB, 'build/Release/lmdb.node'), LMDB_INPUTS, manifest.dependencies.lmdb),
  build: () => buildLmdb('compiling LMDB', LMDB),
}
