// Numbers of bytes with a unit, as Redis writes them.

const UNITS: Record<string, number> = {
  '': 1,
  b: 1,
  k: 1e3,
  kb: 1024,
  m: 1e6,
  mb: 1024 ** 2,
  g: 1e9,
  gb: 1024 ** 3,
}
const SIZE_UNITS = { ...UNITS, t: 1e12, tb: 1024 ** 4 }

/** Bytes in '10mb', '10M', '10'; undefined when it is none. The empty text is 0, as Redis has it. */
export function parseMemory(text: string, units = UNITS): number | undefined {
  const found = /^(\d*)([a-z]{0,2})$/i.exec(text)
  const unit = found === null ? undefined : units[found[2].toLowerCase()]
  if (found === null || unit === undefined) return undefined
  return Math.min(Number(found[1]) * unit, 2 ** 64)
}

/** As parseMemory(), for a size that must have a number and be exact. It may be in terabytes. */
export function parseSize(text: string): number | undefined {
  const bytes = /^\d/.test(text) ? parseMemory(text, SIZE_UNITS) : undefined
  return Number.isSafeInteger(bytes) ? bytes : undefined
}
