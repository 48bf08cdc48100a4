// Text operations for latin1 strings that hold raw bytes. JavaScript's trim(), \s and toLowerCase() also act on bytes
// above 127, which are parts of UTF-8 characters: 'à' ends in 0xA0, the no-break space.

export function lowerAscii(text: string): string {
  return /[\x80-\xff]/.test(text) ? lowerBytes(text) : text.toLowerCase()
}

function lowerBytes(text: string): string {
  const bytes = Buffer.from(text, 'latin1')
  for (let i = 0; i < bytes.length; i++) if (bytes[i] >= 65 && bytes[i] <= 90) bytes[i] += 32
  return bytes.toString('latin1')
}

export function trimAscii(text: string): string {
  return text.replace(/^[ \t\r\n]+|[ \t\r\n]+$/g, '')
}

export function hasSpaceOrNul(text: string): boolean {
  return /[ \t-\r\0]/.test(text)
}

/** Without a leading UTF-8 byte order mark. */
export function withoutBom(text: string): string {
  return text.startsWith('\xef\xbb\xbf') ? text.slice(3) : text
}
