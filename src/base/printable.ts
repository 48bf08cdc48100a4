// Makes untrusted text safe to write to a terminal or a log.

/** C0 and C1 controls, DEL, Unicode line and paragraph separators, and the marks that reorder bidirectional text. */
const UNSAFE = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu
const SHORT_ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }

/**
 * `text` on one line, with control characters written as `\n`, `\x1b` or `\u202e`. Backslashes are left alone, so
 * applying it twice changes nothing; the result is for reading, not for parsing back.
 */
export function printable(text: string): string {
  return text.replace(UNSAFE, character => {
    const code = character.charCodeAt(0)
    return SHORT_ESCAPES[character] ?? (code <= 0xff ? `\\x${hex(code, 2)}` : `\\u${hex(code, 4)}`)
  })
}

/** Like `printable`, but line feeds are kept. */
export function printableLines(text: string): string {
  return text.split('\n').map(printable).join('\n')
}

/** Escapes the controls that JSON.stringify leaves in its output. The result parses to the same value. */
export function printableJson(json: string): string {
  return json.replace(UNSAFE, character => (character < ' ' ? character : `\\u${hex(character.charCodeAt(0), 4)}`))
}

function hex(code: number, digits: number): string {
  return code.toString(16).padStart(digits, '0')
}
