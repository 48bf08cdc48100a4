// npm run release: writes release/millrace-VERSION.tgz, which runs on x86-64 and arm64, the client's tarball and
// release/SHA256SUMS. The first is that of `npm pack` with the arm64 build appended. Nothing is published.

import { createHash } from 'node:crypto'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync, gzipSync } from 'node:zlib'
import { addonTarget, lmdbTarget } from './install/native.mjs'
import { manifest, requireDependencies } from './install/npm-packages.mjs'
import { programTarget } from './install/program.mjs'
import { exitOnInstallError, InstallError, report, root, runStep } from './install/steps.mjs'
import { ARM64_FILES, buildArm64 } from './release/arm64.mjs'

const OUTPUT = join(root, 'release')
const TARBALL = `${manifest.name}-${manifest.version}.tgz`
const CLIENT_TARBALL = `${manifest.name}-client-${manifest.version}.tgz`
/** npm gives its files a fixed time too, so that equal contents have equal checksums. */
const AS_NPM_PACKS = ['--transform=s,^,package/,', '--owner=0', '--group=0', '--numeric-owner', '--mtime=@499162500']

async function release() {
  rmSync(OUTPUT, { recursive: true, force: true })
  await requireDependencies()
  await buildArm64()
  mkdirSync(OUTPUT)
  await runStep('building and packing for x86-64', 'npm', ['pack', '--pack-destination', OUTPUT])
  // An installation may do without LMDB or the server, but a release may not.
  if (![addonTarget, lmdbTarget, programTarget].every(target => target.stamp().isCurrent)) {
    throw new InstallError('the build for x86-64 is incomplete; "node scripts/install.mjs" shows why')
  }
  const tar = join(OUTPUT, 'package.tar')
  writeFileSync(tar, gunzipSync(readFileSync(join(OUTPUT, TARBALL))))
  await runStep('adding the arm64 build', 'tar', ['--append', '--file', tar, ...AS_NPM_PACKS, ...ARM64_FILES])
  const bytes = gzipSync(readFileSync(tar), { level: 9 })
  rmSync(tar)
  writeFileSync(join(OUTPUT, TARBALL), bytes)
  await runStep('packing the client', process.execPath, ['scripts/pack-client.mjs', OUTPUT])
  const sumOf = name =>
    createHash('sha256')
      .update(readFileSync(join(OUTPUT, name)))
      .digest('hex')
  writeFileSync(join(OUTPUT, 'SHA256SUMS'), [TARBALL, CLIENT_TARBALL].map(name => `${sumOf(name)}  ${name}\n`).join(''))
  report(`wrote release/${TARBALL}, release/${CLIENT_TARBALL} and release/SHA256SUMS`)
}

await release().catch(error => {
  rmSync(OUTPUT, { recursive: true, force: true })
  exitOnInstallError(error)
})
