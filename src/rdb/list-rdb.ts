// Lists in Redis' dumps (type 18): nodes, each a container and a string. Container 2 is a listpack of elements, 1 an
// element by itself. Older forms are read too: plain elements (1), one ziplist (10) and a sequence of ziplists (14).

import { ListValue } from '../types/list/list-value.js'
import { ziplistToListpack } from './legacy-encodings.js'
import { isBoundaryLength, ListpackWriter, readListpack } from './listpack.js'
import { EmptyValueError, PayloadError } from './payload-error.js'
import type { RdbReader } from './rdb-reader.js'
import { filled } from './value-codec.js'
import type { ValueCodec } from './value-codec.js'

const LIST = 1
const ZIPLIST = 10
const QUICKLIST = 14
const QUICKLIST_2 = 18
const PLAIN = 1
const PACKED = 2

/** As large as Redis makes nodes by default; a longer element is a node by itself. */
const NODE_BYTES_MAX = 8192
/** What an element takes beside its bytes, about. */
const ELEMENT_BYTES = 16

export const listCodec: ValueCodec = {
  type: 'list',
  codes: [LIST, ZIPLIST, QUICKLIST, QUICKLIST_2],

  write(writer, value) {
    const list = value as ListValue
    writer.type(QUICKLIST_2)
    const listpack = new ListpackWriter(writer)
    let nodes = 0
    walkNodes(list, listpack, () => nodes++)
    writer.length(nodes)
    walkNodes(list, listpack, (container, bytes) => {
      writer.length(container)
      writer.string(bytes)
    })
  },

  *read(reader, code, rows) {
    const list = ListValue.create(rows)
    const push = (element: Buffer): void => {
      reader.spend(element.length + ELEMENT_BYTES)
      list.pushLast(element)
    }
    return yield* filled(list, function* () {
      for (let rest = code === ZIPLIST ? 1 : reader.count(1); rest > 0; rest--) {
        readNode(reader, code, push)
        if (reader.shouldPause) yield
      }
      if (list.count === 0) throw new EmptyValueError('empty list')
    })
  },
}

/** Calls `visit` for each node, whose bytes are valid only meanwhile. Done twice: their number comes first. */
function walkNodes(list: ListValue, listpack: ListpackWriter, visit: (container: number, bytes: Buffer) => void): void {
  const flush = (): void => {
    if (!listpack.isEmpty) visit(PACKED, listpack.done())
    listpack.clear()
  }
  list.visit(0, list.count, false, (page, from, to) => {
    for (let i = from; i < to; i++) {
      const element = page.at(i)
      if (listpack.size + element.length > NODE_BYTES_MAX) flush()
      if (isBoundaryLength(element.length)) visit(PLAIN, element)
      else listpack.bytes(element, 0, element.length)
    }
    return false
  })
  flush()
}

function readNode(reader: RdbReader, code: number, push: (element: Buffer) => void): void {
  const pushAll = (bytes: Buffer): void => readListpack(bytes, listpack => push(listpack.element()))
  if (code === ZIPLIST || code === QUICKLIST) return pushAll(ziplistToListpack(reader.string()))
  const container = code === LIST ? PLAIN : reader.length()
  if (container === PLAIN) push(reader.string())
  else if (container === PACKED) pushAll(reader.string())
  else throw new PayloadError('list with an unknown container')
}
