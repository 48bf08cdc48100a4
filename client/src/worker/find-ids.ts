// Looks up many stream IDs with few range reads.

const PAGE_MIN = 8
const PAGE_MAX = 256
const PART_DIGITS = 20

/**
 * Which of `ids` exist. Each page starts at the lowest ID still open, and shrinks where the IDs lie far apart.
 * @param readPage the first `count` IDs from `from` to `to`, both inclusive, ascending
 */
export async function findIds(
  ids: readonly string[],
  readPage: (from: string, to: string, count: number) => Promise<readonly string[]>,
): Promise<Set<string>> {
  const wanted = ids.filter(id => /^\d+-\d+$/.test(id)).map(id => ({ id, order: sortKey(id) }))
  wanted.sort((a, b) => (a.order < b.order ? -1 : 1))
  const found = new Set<string>()
  for (let at = 0, count = PAGE_MAX; at < wanted.length;) {
    const page = await readPage(wanted[at].id, wanted[wanted.length - 1].id, count)
    const end = page.length < count ? wanted[wanted.length - 1].order : sortKey(page[page.length - 1])
    const present = new Set(page)
    const start = at
    for (; at < wanted.length && wanted[at].order <= end; at++) if (present.has(wanted[at].id)) found.add(wanted[at].id)
    count = Math.min((at - start) * PAGE_MIN, PAGE_MAX)
  }
  return found
}

function sortKey(id: string): string {
  const [ms, sequence] = id.split('-')
  return ms.padStart(PART_DIGITS, '0') + sequence.padStart(PART_DIGITS, '0')
}
