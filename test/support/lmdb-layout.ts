// Where things lie in the bytes of an intact data.mdb, worked out without the code under test.

export const PAGE_BYTES = 4096
const SEALED = 0x100

export interface Node {
  readonly at: number
  readonly key: Buffer
  readonly valueAt: number
  readonly isLarge: boolean
}

export interface Page {
  readonly at: number
  /** A table's name, 'tables' for the list of them, or 'free' for the list of free pages. */
  readonly tree: string
  /** 'large' is the first page of a value that has pages of its own. */
  readonly kind: 'branch' | 'leaf' | 'large'
  readonly nodes: readonly Node[]
}

/** The offset of the newer meta page. */
export const newerMeta = (file: Buffer) =>
  file.readBigInt64LE(152) > file.readBigInt64LE(PAGE_BYTES + 152) ? 0 : PAGE_BYTES

/** The pages in use, each tree's in the order of its keys. */
export function pagesOf(file: Buffer, meta = newerMeta(file)): Page[] {
  const pages: Page[] = []
  const numberAt = (at: number) => Number(file.readBigInt64LE(at))
  const walk = (tree: string, number: number): void => {
    if (number < 0) return
    const at = number * PAGE_BYTES
    const kind = (file[at + 18] & 1) === 1 ? 'branch' : 'leaf'
    const nodes = Array.from({ length: file.readUInt16LE(at + 20) / 2 }, (_, i) => {
      const node = at + 24 + file.readUInt16LE(at + 24 + 2 * i)
      const valueAt = node + 8 + file.readUInt16LE(node + 6)
      return {
        at: node,
        valueAt,
        key: file.subarray(node + 8, valueAt),
        isLarge: kind === 'leaf' && file[node + 4] === 1,
      }
    })
    pages.push({ at, tree, kind, nodes })
    for (const node of nodes) {
      if (kind === 'branch') walk(tree, file.readUInt32LE(node.at))
      else if (node.isLarge) pages.push({ at: numberAt(node.valueAt) * PAGE_BYTES, tree, kind: 'large', nodes: [] })
      else if (tree === 'tables') walk(node.key.toString('latin1', 0, node.key.length - 1), numberAt(node.valueAt + 40))
    }
  }
  walk('free', numberAt(meta + 88))
  walk('tables', numberAt(meta + 136))
  return pages
}

/** The bytes of all pages that a meta page reaches, by their offset. */
export function reachableBytes(file: Buffer, meta = newerMeta(file)): Map<number, Buffer> {
  const lengthOf = ({ at, kind }: Page) => (kind === 'large' ? file.readUInt32LE(at + 20) : 1) * PAGE_BYTES
  return new Map(pagesOf(file, meta).map(page => [page.at, file.subarray(page.at, page.at + lengthOf(page))]))
}

/** The numbers of those pages of reachableBytes() that `file` no longer has. */
export function changedPages(file: Buffer, reachable: ReadonlyMap<number, Buffer>): number[] {
  const changed = Array.from(reachable).filter(([at, bytes]) => !bytes.equals(file.subarray(at, at + bytes.length)))
  return changed.map(([at]) => at / PAGE_BYTES)
}

export const isSealed = (file: Buffer, { at }: Page) => (file.readUInt16LE(at + 18) & SEALED) !== 0

/** Makes the pages those of a release before format 12. */
export function removeSeals(file: Buffer): Buffer {
  for (const { at, tree, kind, nodes } of pagesOf(file)) {
    file.fill(0, at + 16, at + 18).fill(0, at + 19, at + 20)
    // The references of such a release have no versions.
    if (kind === 'branch') for (const node of nodes) file.writeUInt16LE(0, node.at + 4)
    else if (tree === 'tables') for (const node of nodes) file.writeUInt32LE(0, node.valueAt)
  }
  for (const meta of [0, PAGE_BYTES]) file.fill(0, meta + 96, meta + 100)
  return file
}

export const zero = (file: Buffer, { at }: Pick<Page, 'at'>) => file.fill(0, at, at + PAGE_BYTES)
