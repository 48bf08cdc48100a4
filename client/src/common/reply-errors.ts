// Tells a server's error reply from a failure of the connection or the library.

const ERROR_CODE = /^[A-Z]{2,}\b/

/**
 * Whether the error is a server's reply. ioredis 5 names an error after its class, which a minifier renames, and the
 * class may belong to another copy of ioredis. Every version attaches the command to a reply, which begins with a code.
 */
export function isReplyError(error: Error): boolean {
  return error.name === 'ReplyError' || ('command' in error && ERROR_CODE.test(error.message))
}
