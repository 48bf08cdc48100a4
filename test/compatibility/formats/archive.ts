// Fixtures as compressed tar files.

import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib'

const ANONYMOUS = ['--owner=0', '--group=0', '--numeric-owner']
const EXCLUDED = ['LOCK', 'lock.mdb', 'reserve'].map(name => `--exclude=${name}`)

export function pack(root: string, archive: string): void {
  const tar = execFileSync('tar', ['-cf', '-', ...ANONYMOUS, ...EXCLUDED, '-C', root, '.'], { maxBuffer: Infinity })
  // A wide window finds what the directories have in common.
  writeFileSync(archive, brotliCompressSync(tar, { params: { [constants.BROTLI_PARAM_LGWIN]: 24 } }))
}

/** KIND-N.tar.br for each version up to `last`, and each KIND-N-RELEASE.tar.br that a later release wrote. */
export function fixturesOf(kind: string, last: number): string[] {
  const ofReleases = new RegExp(`^${kind}-\\d+-.*\\.tar\\.br$`)
  return [
    ...Array.from({ length: last }, (_, i) => `${kind}-${i + 1}.tar.br`),
    ...readdirSync(new URL('.', import.meta.url)).filter(name => ofReleases.test(name)),
  ]
}

/** @param name of an archive in this folder */
export function unpack(name: string, root: string): void {
  const input = brotliDecompressSync(readFileSync(new URL(name, import.meta.url)))
  execFileSync('tar', ['-xf', '-', '-C', root], { input })
}
