// Numbers, durations, times and payloads as text, and the parsers for what users type.

import { isCompactDate, isTimeId } from '../../src/http/id-times.js'

export const MISSING = '–'

const whole = new Intl.NumberFormat('en')
const short = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 })
const UNIT_MS: Readonly<Record<string, number>> = { d: 86_400_000, h: 3_600_000, min: 60_000, s: 1000, ms: 1 }
/** A pause without an end is stored as one of centuries. */
const ENDLESS_MS = 3650 * UNIT_MS.d
const JSON_INDENT_MAX = 20

export const count = (value: number | null): string => (value === null ? MISSING : whole.format(value))
export const compact = (value: number): string => short.format(value)
export const plural = (value: number, one: string, many = `${one}s`): string =>
  `${count(value)} ${value === 1 ? one : many}`
export const entryCount = (value: number): string => plural(value, 'entry', 'entries')
export const retries = (value: number): string => plural(value, 'retry', 'retries')
export const capitalize = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1)

export function bytes(value: number | null): string {
  if (value === null) return MISSING
  const power = Math.min(5, Math.floor(Math.log2(Math.max(value, 1)) / 10))
  const scaled = value / 1024 ** power
  return `${Number(scaled.toFixed(scaled < 100 ? 1 : 0))} ${['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'][power]}`
}

export function latency(us: number): string {
  if (us < 1000) return `${compact(us)} µs`
  return us < 1e6 ? `${compact(us / 1000)} ms` : `${compact(us / 1e6)} s`
}

/** Rounded down to one unit. */
export function duration(ms: number | null): string {
  if (ms === null) return MISSING
  const unit = Object.keys(UNIT_MS).find(name => ms >= 2 * UNIT_MS[name]) ?? 'ms'
  return `${count(Math.max(0, Math.floor(ms / UNIT_MS[unit])))} ${unit}`
}

export const dueIn = (ms: number): string => (ms > 0 ? `in ${duration(ms)}` : 'now')

export const isEndless = (pauseMs: number): boolean => pauseMs >= ENDLESS_MS
export const pauseText = (ms: number): string =>
  isEndless(ms) ? 'Paused until resumed' : `Paused for another ${duration(ms)}`

/** Drops the commas that count() writes. Any other comma stays, and is refused: 1,5 may mean one and a half. */
export function ungrouped(text: string): string {
  return text.trim().replace(/^[1-9]\d{0,2}(,\d{3})+(?![\d,])/, digits => digits.replaceAll(',', ''))
}

/** The inverse of `parseDuration`. */
export function exactDuration(ms: number): string {
  const unit = Object.keys(UNIT_MS).find(name => ms > 0 && ms % UNIT_MS[name] === 0) ?? 'ms'
  return `${ms / UNIT_MS[unit]} ${unit}`
}

/** The unit is required, since a guess could set a retention limit that is a thousand times too short. */
export function parseDuration(text: string): number {
  const match = /^(\d+(?:\.\d+)?) *(ms|s|min|m|h|d)$/.exec(ungrouped(text))
  const ms = match === null ? NaN : Math.round(Number(match[1]) * UNIT_MS[match[2] === 'm' ? 'min' : match[2]])
  if (!Number.isSafeInteger(ms))
    throw new Error('Enter a duration with a unit, such as 500 ms, 30 s, 5 min, 2 h or 7 d.')
  return ms
}

export function parseCount(text: string): number {
  const digits = ungrouped(text)
  if (!/^\d+$/.test(digits) || !Number.isSafeInteger(Number(digits))) throw new Error('Enter a whole number.')
  return Number(digits)
}

/** 'YYYY-MM-DD HH:MM:SS' in the browser's time zone. */
export function localTime(ms: number): string {
  const shifted = new Date(ms - new Date(ms).getTimezoneOffset() * 60_000)
  return shifted.getUTCFullYear() <= 9999 ? shifted.toISOString().slice(0, 19).replace('T', ' ') : MISSING
}

/** Empty for an ID that is evidently not a timestamp. */
export function timeOfId(id: string): string {
  return isTimeId(id) ? localTime(Number.parseInt(id)) : ''
}

/** A rewind leaves a group at the highest ID below its target, which no entry has. */
export function positionText(id: string): string {
  const [first, second] = id.split('-').map(BigInt)
  const isRewound = second === 2n ** 64n - 1n
  const shown = isRewound ? `${first + 1n}-0` : id
  return `${isRewound ? 'just before ' : ''}${timeOfId(shown) || shown}`
}

export const positionHint = (hasTimeIds: boolean): string => (hasTimeIds ? 'ID or YYYY-MM-DD HH:MM' : 'ID')

/** An entry ID, Unix ms, or an ISO time that is local unless it names a zone. Returns an ID or Unix ms. */
export function parsePosition(input: string, hasTimeIds = true): string {
  const text = ungrouped(input)
  if (/^\d+(-\d+)?$/.test(text) && !isCompactDate(text)) return text
  if (!hasTimeIds) throw new Error('Enter an ID such as 100-0. The IDs of this stream are not times.')
  const [, day, time = '00:00'] = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d\S*))?$/.exec(text) ?? []
  const ms = Date.parse(`${day}T${time}`)
  // Date.parse moves February 30 into March.
  if (ms >= 0 && new Date(day).toJSON()?.startsWith(day)) return String(ms)
  throw new Error('Enter an ID such as 1700000000000-0, or a time as YYYY-MM-DD HH:MM.')
}

/** Indents a JSON object or array. It changes whitespace only, so large numbers and repeated keys stay as stored. */
export function indentJson(text: string): string | undefined {
  if (!/^\s*[[{]/.test(text)) return undefined
  try {
    JSON.parse(text)
  } catch {
    return undefined
  }
  let depth = 0
  const line = (change: number): string => `\n${'  '.repeat(Math.min((depth += change), JSON_INDENT_MAX))}`
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\}|\[\]|[{}[\],:]|\s+/g, token => {
    if (token === '{' || token === '[') return token + line(1)
    if (token === '}' || token === ']') return line(-1) + token
    if (token === ',') return token + line(0)
    return token === ':' ? ': ' : token.trim()
  })
}

export function hexDump(base64: string): string {
  const hex = (value: number, digits: number): string => value.toString(16).padStart(digits, '0')
  const lines = (atob(base64).match(/.{1,16}/gs) ?? []).map((row, index) => {
    const codes = Array.from(row, character => hex(character.charCodeAt(0), 2)).join(' ')
    return `${hex(index * 16, 6)}  ${codes.padEnd(47)}  ${row.replace(/[^ -~]/g, '.')}`
  })
  return lines.join('\n')
}
