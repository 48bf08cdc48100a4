// Keeps passwords out of messages and the process list. A mistake can put one anywhere, so this judges by appearance.

/** An option that takes a secret, redis-cli's `-a`, or a URL with credentials. */
const BEFORE_SECRET = /(^|[\s=?&])[\w-]*(pas|auth|user|rename-command)|^-a|@/i

/** The words up to the first that may hold or announce a password. */
export function beforeSecrets(words: readonly string[]): readonly string[] {
  const at = words.findIndex(word => BEFORE_SECRET.test(word))
  return at < 0 ? words : words.slice(0, at)
}

/** For a message that may repeat an argument, such as a URL in place of a path, or an unknown `--name=value`. */
export function redacted(message: string): string {
  return message.replace(/(:\/+)\S*@/g, '$1...@').replace(/('-[\w-]+=|unknown option '-\w(?!')).*'/g, "$1...'")
}
