// Reduces an error message to its cause: the message with `*` for the parts that differ from job to job.

const CAUSE_BYTES_MAX = 300

/** A quoted word, unless it is a key or a value of JSON, or the property that a TypeError names. */
const QUOTED = /(?<![\w\\]|": ?|reading )(["'`])[^ "'`]{1,200}\1(?!:["\d[{tfn]|: ["\d[{]|\w)/g
/** A word, a number, an address or a path, without the punctuation after it. */
const TOKEN = /[\w/-](?:[\w.@:/\\+=%&?~-]*[\w/=-])?/g
const URL_ORIGIN = /^[a-z]+:\/\/[a-z.-]+(?=[:/?]|$)/
const VARIABLE = /[\d@]|^\/.|\/.*[/.]|^[a-f]{6,}$|[b-df-hj-np-tv-xz]{6}|^[a-z]+_[a-z]*[A-Z]/
const CALENDAR = /^(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun|Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)$/
const STATUS = /^[45]\d\d$/
const BEFORE_STATUS = /(?:status|code|http)[": ]+$/i

/** Unlike a name in camel case, a random ID has many capitals that begin no word. */
function isRandom(token: string): boolean {
  return token.length >= 8 && /[a-z]/.test(token) && /[a-z][A-Z]+[a-z]?[A-Z].*?[a-z][A-Z]+[a-z]?(?:[A-Z]|$)/.test(token)
}

function mask(token: string, at: number, text: string): string {
  if (!VARIABLE.test(token) && !CALENDAR.test(token) && !isRandom(token.slice(0, 64))) return token
  if (STATUS.test(token) && BEFORE_STATUS.test(text.slice(Math.max(at - 10, 0), at))) return token
  const origin = URL_ORIGIN.exec(token)
  return origin === null ? '*' : `${origin[0]}/*`
}

/** Hosts and HTTP status codes stay, because they tell causes apart. @param message latin1, as is the result */
export function causeOf(message: string): string {
  const cause = message
    .replace(/[\t\n\r ]+/g, ' ')
    .replace(QUOTED, '$1*$1')
    .replace(/\)=\([^()]*\)/g, ')=(*)')
    .replace(TOKEN, mask)
    .replace(/\*(?:[, ]+\*)+/g, '*')
    .replace(/^ | $/g, '')
  // A cut must not split a UTF-8 sequence.
  return cause.length > CAUSE_BYTES_MAX
    ? cause.slice(0, CAUSE_BYTES_MAX).replace(/[\xc0-\xff][\x80-\xbf]*$/, '')
    : cause
}
