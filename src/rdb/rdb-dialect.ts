// What a release of Redis or Valkey can load, and so which of the newer features may be written for it.

export interface Dialect {
  /** The newest RDB version that it reads. */
  readonly version: number
  readonly activeTimes: boolean
  readonly fieldExpiry: boolean
  readonly idempotence: boolean
  readonly releasedEntries: boolean
  /** Scripts can call the API `server`. */
  readonly serverApi: boolean
  /** See isBoundarySize in listpack.ts. Undefined when the reader is unknown. */
  readonly shortBackLengths?: boolean | undefined
  /** A stream with a short back length gets the format of 8.8, so that an older reader refuses it and misreads none. */
  readonly marksBackLengths?: boolean | undefined
  /** The reader is Millrace, so streams are written with all their state. */
  readonly isOwn?: true
}

/** The first version with each feature. Valkey numbers its own from 80. Redis and Valkey refuse Millrace's. */
export const RDB_VERSION = {
  BASE: 10,
  ACTIVE_TIMES: 11,
  FIELD_EXPIRY: 12,
  IDEMPOTENCE: 13,
  RELEASED: 14,
  VALKEY: 80,
  OWN: 250,
}

/** Stands in place of the magic and version of a file that only Millrace reads. */
export const OWN_HEADER = 'MILLRACE1'

export function redisDialect(version: number): Dialect {
  return {
    version,
    activeTimes: version >= RDB_VERSION.ACTIVE_TIMES,
    fieldExpiry: version >= RDB_VERSION.FIELD_EXPIRY,
    idempotence: version >= RDB_VERSION.IDEMPOTENCE,
    releasedEntries: version >= RDB_VERSION.RELEASED,
    serverApi: false,
    shortBackLengths: version >= RDB_VERSION.RELEASED,
  }
}

export const DIALECTS = {
  '7.0': redisDialect(RDB_VERSION.BASE),
  '7.2': redisDialect(RDB_VERSION.ACTIVE_TIMES),
  '7.4': redisDialect(RDB_VERSION.FIELD_EXPIRY),
  '8.6': redisDialect(RDB_VERSION.IDEMPOTENCE),
  '8.8': redisDialect(RDB_VERSION.RELEASED),
  'valkey-9': {
    ...redisDialect(RDB_VERSION.ACTIVE_TIMES),
    version: RDB_VERSION.VALKEY,
    fieldExpiry: true,
    serverApi: true,
    shortBackLengths: true,
  },
} as const satisfies Record<string, Dialect>

export type DialectName = keyof typeof DIALECTS

/** Each value in the oldest form that holds its data. A consumer's active time is not worth a newer one. */
export const LOSSLESS: Dialect = { ...DIALECTS['8.8'], activeTimes: false, shortBackLengths: undefined }

/** For data that Redis cannot hold. */
export const OWN_DIALECT: Dialect = { ...DIALECTS['8.8'], version: RDB_VERSION.OWN, serverApi: true, isOwn: true }

export type BackLengths = Pick<Dialect, 'shortBackLengths' | 'marksBackLengths'>

/** For a reader that has not stated its version. Without a name it is Redis 8.8, and others refuse what they get. */
export function backLengthsFor(name: DialectName | 'auto'): BackLengths {
  if (name === 'auto') return { shortBackLengths: true, marksBackLengths: true }
  return { shortBackLengths: DIALECTS[name].shortBackLengths }
}

/** @param info the reply to INFO server. Returns undefined if it has no version. */
export function backLengthsOfServer(info: string): BackLengths | undefined {
  const valkey = /^valkey_version:(\d+)\.(\d+)\./m.exec(info)
  const version = valkey ?? /^redis_version:(\d+)\.(\d+)\./m.exec(info)
  if (version === null) return undefined
  const [major, minor] = valkey === null ? [8, 8] : [9, 1]
  return { shortBackLengths: (Number(version[1]) - major || Number(version[2]) - minor) >= 0 }
}

/** Owns the released entries of a group where XNACK is unknown. XPENDING shows the same name for both. */
export const RELEASED_OWNER = ''
