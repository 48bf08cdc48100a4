// The filters of `read` and `erase`, as the conditions of XSCAN.

import { UsageError } from '../../base/errors.js'
import type { Flags } from '../admin/tool-arguments.js'

export const FILTER_OPTIONS = {
  '--where <field=value>': { help: 'the field has exactly this value', repeats: true },
  '--where-json <field/pointer=value>': { help: 'the field is JSON, and has this value there', repeats: true },
  '--contains <text>': { help: 'some value has this text', repeats: true },
}

export class Filter {
  /** All conditions. Empty without a filter. */
  readonly words: readonly string[]
  /** Those of `--contains`. */
  readonly textWords: readonly string[]

  /** @throws UsageError */
  constructor({ where = [], whereJson = [], contains = [] }: Flags<typeof FILTER_OPTIONS>) {
    // An unset variable of the shell must not select everything.
    if (contains.includes('')) throw new UsageError('--contains needs a text that is not empty.')
    this.textWords = contains.flatMap(text => ['CONTAINS', text])
    this.words = [
      ...where.flatMap(text => ['WHERE', ...split(text, /^([^=]+)=(.*)$/s, '--where takes field=value')]),
      ...whereJson.flatMap(text => [
        'WHEREJSON',
        ...split(text, /^([^/=]+)(\/[^=]*)=(.*)$/s, '--where-json takes field/pointer=value, as in data/user/id=17'),
      ]),
      ...this.textWords,
    ]
  }
}

function split(text: string, form: RegExp, complaint: string): string[] {
  const parts = form.exec(text)?.slice(1)
  if (parts === undefined) throw new UsageError(`${complaint}, not '${text.slice(0, 64)}'.`)
  return parts
}
