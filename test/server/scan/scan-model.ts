// What XSCAN must find, by plain means, and random JSON to look in. All texts are latin1, one character for each byte.

import type { RespClient } from '../../support/resp-client.js'
import type { Seeded } from '../../support/seeded.js'

export type Entry = [id: string, strings: string[]]
export type Condition = ['WHERE', string, string] | ['WHEREJSON', string, string, string] | ['CONTAINS', string]
export type Page = [next: string | null, entries: Entry[]]

export const utf8 = (text: string): string => Buffer.from(text).toString('latin1')

/** The text that WHEREJSON compares, if the pointer names one. */
export function memberOf(json: string, pointer: string): string | undefined {
  const asWritten = (_: string, value: unknown, context?: { source: string }): unknown =>
    value === null || typeof value === 'number' || typeof value === 'boolean' ? context!.source : value
  let value: unknown
  try {
    value = JSON.parse(Buffer.from(json, 'latin1').toString(), asWritten)
  } catch {
    return undefined
  }
  for (const token of pointer.split('/').slice(1)) {
    const name = token.replaceAll('~1', '/').replaceAll('~0', '~')
    const key = Buffer.from(name, 'latin1').toString()
    if (typeof value !== 'object' || !Object.prototype.propertyIsEnumerable.call(value, key)) return undefined
    value = (value as Record<string, unknown>)[key]
  }
  return typeof value === 'string' && value.isWellFormed() ? utf8(value) : undefined
}

export function matches([, strings]: Entry, conditions: readonly Condition[]): boolean {
  const holds = (condition: Condition, field: string, value: string): boolean => {
    if (condition[0] === 'CONTAINS') return value.includes(condition[1])
    if (field !== condition[1]) return false
    return condition[0] === 'WHERE' ? value === condition[2] : memberOf(value, condition[2]) === condition[3]
  }
  return conditions.every(one => strings.some((value, i) => i % 2 === 1 && holds(one, strings[i - 1], value)))
}

const NAMES = ['a', 'b', '0', '1', '', 'a/b', '~', '~1', 'é']
const STRINGS = ['', '17', 'true', 'x', 'a"b\\c/d', '\b\f\n\r\t\0', 'é€', '😀', 'a longer text, past eight bytes']
const LITERALS = ['0', '17', '17.0', '-17', '1e3', '1E+3', '-0', '12345678901234567890', 'true', 'false', 'null']

function spelled(rng: Seeded, text: string): string {
  const escape = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
  const spell = (character: string): string => {
    if (!rng.chance(0.2)) return character === '/' ? rng.pick(['/', '\\/']) : JSON.stringify(character).slice(1, -1)
    const escaped = character.split('').map(escape).join('')
    return rng.chance(0.5) ? escaped : escaped.replace(/[a-f]/g, digit => digit.toUpperCase())
  }
  return `"${Array.from(text, spell).join('')}"`
}

function valueOf(rng: Seeded, depth: number): string {
  const spaced = (text: string): string => rng.pick(['', '', ' ', '\r\n\t']) + text + rng.pick(['', '', ' '])
  const items = (item: () => string): string => Array.from({ length: rng.below(4) }, item).join(',') || spaced('')
  const kind = depth === 0 || rng.chance(0.15) ? rng.below(2) : rng.pick([2, 3, 3])
  if (kind < 2) return spaced(kind === 0 ? rng.pick(LITERALS) : spelled(rng, rng.pick(STRINGS)))
  const inner = (): string => valueOf(rng, rng.below(depth))
  if (kind === 2) return spaced(`[${items(inner)}]`)
  return spaced(`{${items(() => `${spaced(spelled(rng, rng.pick(NAMES)))}:${inner()}`)}}`)
}

/** Some are damaged in one place. */
export function randomJson(rng: Seeded): string {
  const characters = Array.from(valueOf(rng, 3))
  const noise = rng.pick(['', ...Array.from('",:[]{}\\0.e-u \n')])
  if (rng.chance(0.3)) characters.splice(rng.below(characters.length + 1), rng.below(2), noise)
  return utf8(characters.join(''))
}

/** It looks for what one of the texts has, if some tries find anything. */
export function randomJsonCondition(rng: Seeded, field: string, texts: readonly string[]): Condition {
  const token = (): string =>
    `/${rng
      .pick([...NAMES, '2', '01', '-'])
      .replaceAll('~', '~0')
      .replaceAll('/', '~1')}`
  const pointer = utf8(Array.from({ length: rng.below(3) }, token).join(''))
  let value: string | undefined
  for (let tries = 0; tries < 30; tries++) value ??= memberOf(rng.pick(texts), pointer)
  return ['WHEREJSON', field, pointer, value ?? '17']
}

/** One call. @throws its error */
export async function scanOnce(client: RespClient, ...args: readonly (string | number)[]): Promise<Page> {
  const text = await client.text('XSCAN', ...args)
  let at = 0
  const parse = (): unknown => {
    const [kind, line] = [text[at], text.slice(at + 1, (at = text.indexOf('\r\n', at) + 2) - 2)]
    if (kind === '-') throw new Error(line)
    if (kind === '*') return Array.from({ length: Number(line) }, parse)
    return kind === '_' || line === '-1' ? null : text.slice(at, (at += Number(line) + 2) - 2)
  }
  return parse() as Page
}

/** All calls of a scan. */
export async function scanAll(
  client: RespClient,
  [key, start, ...rest]: readonly string[],
  between?: () => Promise<unknown>,
): Promise<Page[]> {
  const pages: Page[] = []
  for (let next: string | null = start; next !== null; next = pages.at(-1)![0]) {
    pages.push(await scanOnce(client, key, next, ...rest))
    await between?.()
  }
  return pages
}

export const entriesOf = (pages: readonly Page[]): Entry[] => pages.flatMap(([, entries]) => entries)

export async function addAll(client: RespClient, key: string, entries: readonly Entry[]): Promise<void> {
  client.socket.cork()
  const adds = entries.map(([id, strings]) => client.command('XADD', key, id, ...strings))
  client.socket.uncork()
  await Promise.all(adds)
}
