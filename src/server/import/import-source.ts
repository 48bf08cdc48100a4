// Resolves what the user named as the source of an import to the files to load, in order.

import { readdirSync, readFileSync, statSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { UsageError } from '../../base/errors.js'
import { isRedisFile } from '../../storage/data-directory.js'

const MANIFEST_BYTES_MAX = 1 << 20
const WORD = /"((?:[^"\\]|\\.)*)"|\S+/g
const ESCAPES: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', a: '\x07', b: '\b' }

/** @throws UsageError */
export function sourceFiles(source: string): string[] {
  const stats = statSync(source, { throwIfNoEntry: false })
  if (stats === undefined) throw new UsageError(`${source} does not exist.`)
  if (stats.isDirectory()) return sourceFiles(join(source, onlyCandidate(source)))
  if (!stats.isFile()) throw new UsageError(`${source} is not a regular file.`)
  if (!source.endsWith('.manifest')) return [source]
  if (stats.size > MANIFEST_BYTES_MAX) throw new UsageError(`${source} is too large for an AOF manifest.`)
  return manifestFiles(source)
}

/** Which of an RDB file and an AOF is current depends on Redis' configuration, so this does not guess. */
function onlyCandidate(directory: string): string {
  const names = readdirSync(directory).filter(name => !name.startsWith('temp-'))
  const manifests = names.filter(name => name.endsWith('.manifest'))
  if (manifests.length === 0 && names.some(name => /\.\d+\.(base|incr)\.(rdb|aof)$/.test(name))) {
    throw new UsageError(`${directory} holds parts of an AOF but no manifest.`)
  }
  const found = manifests.length > 0 ? manifests : names.filter(isRedisFile)
  if (found.length === 1) return found[0]
  if (found.length === 0) throw new UsageError(`${directory} holds no RDB file, AOF or AOF manifest.`)
  throw new UsageError(`${directory} holds ${found.join(' and ')}; name the one to import.`)
}

function manifestFiles(manifest: string): string[] {
  const base: string[] = []
  const increments: string[] = []
  let lastSequence = 0
  for (const [i, line] of readFileSync(manifest, 'latin1').split('\n').entries()) {
    if (line.trim() === '' || line.startsWith('#')) continue
    const invalid = (why: string): UsageError => new UsageError(`${manifest}, line ${i + 1}: ${why}.`)
    const fields = fieldsOf(line)
    const [name, type, sequence] = [fields.get('file'), fields.get('type'), Number(fields.get('seq'))]
    if (!name || name.includes('\0') || basename(name) !== name || !/^[bih]$/.test(type ?? '') || !(sequence > 0)) {
      throw invalid('expected "file NAME seq N type b|i|h"')
    }
    if (type === 'h') continue
    if (type === 'b' ? base.length > 0 : sequence <= lastSequence) throw invalid('a file is repeated or out of order')
    const path = join(dirname(manifest), name)
    if (statSync(path, { throwIfNoEntry: false })?.isFile() !== true) throw invalid(`the file ${name} is missing`)
    if (type === 'b') base.push(path)
    else {
      increments.push(path)
      lastSequence = sequence
    }
  }
  if (base.length + increments.length === 0) throw new UsageError(`${manifest} lists no files.`)
  return base.concat(increments)
}

function fieldsOf(line: string): Map<string, string> {
  const words = Array.from(line.matchAll(WORD), ([word, quoted]) => {
    const text = quoted?.replace(/\\x([\da-f]{2})|\\(.)/gi, (_, hex: string | undefined, character: string) =>
      hex === undefined ? (ESCAPES[character] ?? character) : String.fromCharCode(parseInt(hex, 16)),
    )
    return Buffer.from(text ?? word, 'latin1').toString()
  })
  const fields = new Map<string, string>()
  for (let i = 0; i + 1 < words.length; i += 2) fields.set(words[i].toLowerCase(), words[i + 1])
  return fields
}
