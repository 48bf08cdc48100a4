// The hash templates of Redis 8.10: field names that many hashes share, ordered by length and then by bytes. Such a
// hash holds only values. They are read as ordinary hashes, and never written.
//
//                 in a dump                               in a file, after a record of number, count and names
//   listpack      29: names, listpack(number, values)     30: listpack(number, values)
//   strings       31: names, values                       32: number, values
//
// In a dump, the names are 0 and a listpack, or 1, a count and strings. The number means nothing there.

import { ListpackReader } from './listpack.js'
import { PayloadError } from './payload-error.js'
import { RdbReader } from './rdb-reader.js'
import type { Template } from './rdb-reader.js'
import { RdbWriter } from './rdb-writer.js'

const LISTPACK = 29
const LISTPACK_BY_NUMBER = 30
const STRINGS = 31
const STRINGS_BY_NUMBER = 32
export const TEMPLATE_TYPES: readonly number[] = [LISTPACK, LISTPACK_BY_NUMBER, STRINGS, STRINGS_BY_NUMBER]

const NAMES_IN_LISTPACK = 0
const NAMES_AS_STRINGS = 1

/** Of all templates of a file. They stay in memory until its end, and compression hides their size. */
const TEMPLATES_BYTES_MAX = 256 * 1024 * 1024
const TOO_LARGE = 'hash templates of more than 256 MiB'
/** What a template takes beside its names, about. */
const TEMPLATE_BYTES = 256
const LENGTH_BYTES_MAX = 5
const NAME_LIMITS = { stringBytesMax: TEMPLATES_BYTES_MAX, unpackedBytesMax: Infinity }

export interface TemplateHash {
  readonly count: number
  /** Must be read to the end. A value is a view, valid until the next. */
  readonly fields: Iterable<readonly [name: string, value: Buffer]>
}

/** The templates of one file. */
export class HashTemplates {
  readonly #byNumber = new Map<number, Template>()
  #roomBytes = TEMPLATES_BYTES_MAX

  /** Reads the record that defines one. @throws PayloadError */
  define(reader: RdbReader): void {
    const number = reader.length()
    if (this.#byNumber.has(number)) throw new PayloadError(`hash template ${number} is defined twice`)
    const { count, names } = templateOf(stringsOf(reader, this.#roomBytes), this.#roomBytes)
    this.#roomBytes -= TEMPLATE_BYTES + names.length
    this.#byNumber.set(number, { count, names: Buffer.from(names) })
  }

  /** @throws PayloadError */
  get(number: number): Template {
    const template = this.#byNumber.get(number)
    if (template === undefined) throw new PayloadError(`hash template ${number} is not defined`)
    return template
  }
}

/** @param code one of TEMPLATE_TYPES @throws PayloadError, also while the fields are read */
export function readTemplateHash(reader: RdbReader, code: number): TemplateHash {
  const own = code === LISTPACK || code === STRINGS ? readNames(reader) : undefined
  const isPacked = code === LISTPACK || code === LISTPACK_BY_NUMBER
  const listpack = isPacked ? new ListpackReader(reader.string()) : undefined
  const number = code === STRINGS_BY_NUMBER ? reader.length() : listpack?.whole(Number.MAX_SAFE_INTEGER)
  const template = own ?? reader.templates?.get(number!)
  if (template === undefined) throw new PayloadError('hash that refers to a template outside a file')
  return { count: template.count, fields: fieldsOf(template, reader, listpack) }
}

function* fieldsOf(template: Template, reader: RdbReader, values: ListpackReader | undefined): TemplateHash['fields'] {
  const names = new RdbReader(template.names, NAME_LIMITS)
  while (names.remaining > 0) {
    if (values?.atEnd === true) throw new PayloadError('hash with fewer values than its template has fields')
    yield [names.text(), values === undefined ? reader.string() : values.element()]
  }
  if (values?.atEnd === false) throw new PayloadError('hash with more values than its template has fields')
  values?.end()
}

function readNames(reader: RdbReader): Template {
  const form = reader.length()
  if (form === NAMES_AS_STRINGS) return templateOf(stringsOf(reader, TEMPLATES_BYTES_MAX), TEMPLATES_BYTES_MAX)
  if (form !== NAMES_IN_LISTPACK) throw new PayloadError('hash template with names in an unknown form')
  if (reader.peekStringLength() > TEMPLATES_BYTES_MAX) throw new PayloadError(TOO_LARGE)
  return templateOf(elementsOf(new ListpackReader(reader.string())), TEMPLATES_BYTES_MAX)
}

function* stringsOf(reader: RdbReader, bytesMax: number): Iterable<string> {
  for (let rest = reader.count(1); rest > 0; rest--) {
    if (reader.peekStringLength() > bytesMax) throw new PayloadError(TOO_LARGE)
    yield reader.text()
  }
}

function* elementsOf(listpack: ListpackReader): Iterable<string> {
  while (!listpack.atEnd) yield listpack.text()
  listpack.end()
}

function templateOf(names: Iterable<string>, bytesMax: number): Template {
  const writer = new RdbWriter(TEMPLATES_BYTES_MAX)
  let bytes = TEMPLATE_BYTES
  let count = 0
  let last: string | undefined
  for (const name of names) {
    const follows = last === undefined || (name.length === last.length ? name > last : name.length > last.length)
    if (!follows) throw new PayloadError('hash template with a field twice or out of order')
    if ((bytes += LENGTH_BYTES_MAX + name.length) > bytesMax) throw new PayloadError(TOO_LARGE)
    writer.string(name)
    last = name
    count++
  }
  if (count === 0) throw new PayloadError('hash template without fields')
  return { count, names: writer.done() }
}
