// The types a key can have, by name and by the code in directory rows.

import { assert } from '../base/assert.js'
import type { KeyValue, TypeSpec } from './key-value.js'
import { hashType } from './hash/hash-value.js'
import { listType } from './list/list-value.js'
import { policyExtensions } from './queue/extension-type.js'
import { setType } from './set/set-value.js'
import { registerExtensionType } from './stream/extension-type.js'
import { streamType } from './stream/stream.js'
import { chunkedStringType } from './string/chunked-string.js'
import { stringType } from './string/string-value.js'
import { zsetType } from './zset/zset-value.js'

const SPECS: readonly TypeSpec[] = [stringType, hashType, setType, listType, zsetType, streamType]

/** Found by their code alone: other forms of a type. */
const FORMS: readonly TypeSpec[] = [chunkedStringType]

/** The spec of a code in a directory row; undefined when this build does not know it. */
export function typeByCode(code: number): TypeSpec | undefined {
  return BY_CODE[code]
}

/** What stands in the directory for a key with this value. */
export function specOf(value: KeyValue): TypeSpec {
  const spec = value.spec ?? BY_NAME.get(value.type)
  assert(spec !== undefined, `type ${value.type} is registered`)
  return spec
}

const BY_NAME = new Map(SPECS.map(spec => [spec.name, spec]))
const BY_CODE: TypeSpec[] = []
for (const spec of [...SPECS, ...FORMS]) BY_CODE[spec.code] = spec

registerExtensionType(policyExtensions)
