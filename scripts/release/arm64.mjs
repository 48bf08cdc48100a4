// Cross-compiles LuaJIT, zstd, the addon and LMDB on x86-64 with Debian's toolchain, into native/build/arm64. Only a
// release and the arm64 tests need this.

import { execFileSync } from 'node:child_process'
import { copyFileSync, cpSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  ADDON_INPUTS,
  buildLmdb,
  LMDB_INPUTS,
  LMDB_TOOLS,
  LUAJIT,
  lz4IncludePath,
  nodeGyp,
  WARNINGS,
} from '../install/native.mjs'
import { manifest, withBuildTools } from '../install/npm-packages.mjs'
import { Stamp } from '../install/stamp.mjs'
import { buildTarget, InstallError, root, runStep } from '../install/steps.mjs'
import { ARM64_TOOLCHAIN, requirePackages, TOOLCHAIN } from '../install/system-packages.mjs'

const BUILD = 'native/build/arm64'
const LIBRARY = `${BUILD}/Release/${LUAJIT}`
const ZSTD = `${BUILD}/libzstd.a`
const ADDON = `${BUILD}/Release/millrace.node`
const LMDB = `${BUILD}/lmdb/build/Release/lmdb.node`
/** What the server needs of the build. */
export const ARM64_FILES = [LIBRARY, ADDON, LMDB, `${BUILD}/lmdb/version`]

const PREFIX = 'aarch64-linux-gnu-'
const CROSS = { npm_config_arch: 'arm64', CC: `${PREFIX}gcc`, CXX: `${PREFIX}g++`, AR: `${PREFIX}ar` }
const THIS_FILE = 'scripts/release/arm64.mjs'
const FETCH = 'scripts/release/package-source.sh'

const [LUAJIT_PACKAGE, ZSTD_PACKAGE] = ['libluajit-5.1-dev', 'libzstd-dev']

const versionOf = (...packages) => execFileSync('dpkg-query', ['--show', ...packages], { encoding: 'utf8' })

/** Calls `compile` with an empty directory, and keeps the file whose path it returns as `output`. */
async function compileApart(output, compile) {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-arm64-'))
  try {
    mkdirSync(join(root, output, '..'), { recursive: true })
    copyFileSync(await compile(directory), join(root, output))
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

const luaJitTarget = {
  stamp: () => new Stamp(LIBRARY, [THIS_FILE, FETCH], versionOf(LUAJIT_PACKAGE)),
  build: () =>
    compileApart(LIBRARY, async directory => {
      await runStep("fetching LuaJIT's source package", 'bash', [FETCH, LUAJIT_PACKAGE, directory])
      const cwd = join(directory, 'source/src')
      // One translation unit, as in Debian's own build.
      const args = ['libluajit.so', 'LJCORE_O=ljamalg.o', 'BUILDMODE=dynamic', 'CCDEBUG=', `CROSS=${PREFIX}`]
      await runStep('compiling LuaJIT for arm64', 'make', [...args, `--jobs=${availableParallelism()}`], { cwd })
      return join(cwd, 'libluajit.so')
    }),
}

const zstdTarget = {
  stamp: () => new Stamp(ZSTD, [THIS_FILE, FETCH], versionOf(ZSTD_PACKAGE)),
  build: () =>
    compileApart(ZSTD, async directory => {
      await runStep("fetching zstd's source package", 'bash', [FETCH, ZSTD_PACKAGE, directory])
      const cwd = join(directory, 'source/lib')
      const parts = ['ZSTD_LEGACY_SUPPORT=0', 'ZSTD_LIB_DICTBUILDER=0', 'ZSTD_NO_ASM=1']
      const args = ['libzstd.a-release', `CC=${CROSS.CC}`, `AR=${CROSS.AR}`, 'MOREFLAGS=-fPIC', ...parts]
      await runStep('compiling zstd for arm64', 'make', [...args, `--jobs=${availableParallelism()}`], { cwd })
      return join(cwd, 'libzstd.a')
    }),
}

const addonTarget = {
  stamp: () =>
    new Stamp(
      ADDON,
      [THIS_FILE, ...ADDON_INPUTS],
      `${versionOf(LUAJIT_PACKAGE, ZSTD_PACKAGE)} ${manifest.dependencies.lmdb}`,
    ),
  build: () =>
    compileApart(ADDON, async directory => {
      for (const name of ['binding.gyp', 'src']) {
        cpSync(join(root, 'native', name), join(directory, name), { recursive: true })
      }
      copyFileSync(join(root, LIBRARY), join(directory, 'libluajit-5.1.so'))
      copyFileSync(join(root, ZSTD), join(directory, 'libzstd.a'))
      await nodeGyp('compiling the native addon for arm64', directory, {
        ...CROSS,
        ...WARNINGS,
        ...lz4IncludePath(),
        LDFLAGS: '-L..',
      })
      return join(directory, 'build/Release/millrace.node')
    }),
}

const lmdbTarget = {
  stamp: () => new Stamp(LMDB, [THIS_FILE, ...LMDB_INPUTS], manifest.dependencies.lmdb),
  build: () => buildLmdb('compiling LMDB for arm64', join(root, BUILD, 'lmdb'), CROSS),
}

/** Builds what is out of date. lmdb must be in node_modules. */
export async function buildArm64() {
  if (process.platform !== 'linux' || process.arch !== 'x64') {
    throw new InstallError('cross-compiling for arm64 needs Debian or Ubuntu on x86-64')
  }
  await requirePackages({ ...TOOLCHAIN, ...ARM64_TOOLCHAIN }, 'to compile for arm64')
  const targets = [luaJitTarget, zstdTarget, addonTarget, lmdbTarget].filter(target => !target.stamp().isCurrent)
  await withBuildTools(targets.length > 0 ? ['node-gyp', ...LMDB_TOOLS] : [], async () => {
    for (const target of targets) await buildTarget(target)
  })
}
