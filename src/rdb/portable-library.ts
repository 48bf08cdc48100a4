// Lets Redis load a function library that was written for Valkey, where the API is also called `server`.

const FUNCTIONS =
  'call pcall register_function log setresp set_repl sha1hex error_reply status_reply acl_check_cmd'.split(' ')
const CONSTANTS = {
  LOG_DEBUG: 0,
  LOG_VERBOSE: 1,
  LOG_NOTICE: 2,
  LOG_WARNING: 3,
  REPL_NONE: 0,
  REPL_AOF: 1,
  REPL_SLAVE: 2,
  REPL_REPLICA: 2,
  REPL_ALL: 3,
  SERVER_NAME: "'redis'",
  REDIS_VERSION: 'redis.REDIS_VERSION',
  REDIS_VERSION_NUM: 'redis.REDIS_VERSION_NUM',
  VALKEY_VERSION: 'redis.REDIS_VERSION',
  VALKEY_VERSION_NUM: 'redis.REDIS_VERSION_NUM',
}

/**
 * `redis` is one table while a library loads and another when its functions run, so each call looks it up again.
 * It shares a line with the library's code, which keeps the line numbers.
 */
const ALIAS = `local server = {${[
  ...FUNCTIONS.map(name => `${name} = function(...) return redis.${name}(...) end`),
  ...Object.entries(CONSTANTS).map(([name, value]) => `${name} = ${value}`),
].join(', ')}}; `

/** A member of the API, or the API as a value. A local of that name also matches, and hides the alias. */
const USES_SERVER = new RegExp(
  String.raw`(?<![\w.:])server\s*(\.\s*(${[...FUNCTIONS, ...Object.keys(CONSTANTS)].join('|')})\b|\[)|` +
    String.raw`=[ \t]*server[ \t]*([;,\r\n]|--|or\b)`,
)

/** Returns `code` itself if Redis can load that. */
export function withServerAlias(code: Buffer): Buffer {
  const body = code.indexOf('\n') + 1
  if (!USES_SERVER.test(code.latin1Slice(body))) return code
  return Buffer.concat([code.subarray(0, body), Buffer.from(ALIAS), withoutServerAlias(code).subarray(body)])
}

export function withoutServerAlias(code: Buffer): Buffer {
  const body = code.indexOf('\n') + 1
  if (code.subarray(body, body + ALIAS.length).latin1Slice() !== ALIAS) return code
  return Buffer.concat([code.subarray(0, body), code.subarray(body + ALIAS.length)])
}
