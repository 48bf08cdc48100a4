// Which Redis we answer for, and who we are.

import { readFileSync } from 'node:fs'

/** The release whose replies we match, and the default of `reported-redis-version`. */
export const REDIS_VERSION = '8.8.0'

/** One byte each for major, minor and patch, as in Lua's `redis.REDIS_VERSION_NUM`. */
export function versionNumber(version: string): number {
  return version.split('.').reduce((number, part) => number * 256 + Number(part), 0)
}

// The same distance from src/base and from dist/base.
const manifest = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8')) as { version: string }

export const MILLRACE_VERSION = manifest.version
