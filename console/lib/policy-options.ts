// Converts the options of stream and group policies to and from the text of a form.

import { optionsIn } from 'millrace-shared/policy-options'
import type { GroupOptions, OptionKind, OptionTable, Rate } from 'millrace-shared/policy-options'
import { parseSize } from '../../src/base/sizes.js'
import { exactDuration, isEndless, parseCount, parseDuration, ungrouped } from './format.js'

interface Codec<T> {
  readonly example?: string
  format(value: T): string
  /** @param previous the text before the edit */
  parse(text: string, previous: string): T
}

type Value<Name extends keyof GroupOptions> = NonNullable<GroupOptions[Name]>

const EMPTY_NAME = '""'

/** A name in a list. The API reads `\xNN` as that byte, so separators and outer spaces can be escaped. */
function listed(name: string): string {
  if (name === '') return EMPTY_NAME
  return name.replace(/[,="]|^ | $/g, character => `\\x${character.charCodeAt(0).toString(16)}`)
}

function unlisted(item: string): string {
  const name = item.replace(/^ +| +$/g, '')
  if (name === '') throw new Error(`A name is missing. Write an empty one as ${EMPTY_NAME}.`)
  return name === EMPTY_NAME ? '' : name
}

function parseWeights(text: string): Map<string, number> {
  const items = text === '' ? [] : text.split(/,(?!\d{3} *(?:,|$))/)
  return new Map(
    items.map(item => {
      const [, tenant, weight] = /^(.*)=(.*)$/.exec(item) ?? []
      if (tenant === undefined) throw new Error('Enter tenants with their weights, such as acme = 3, globex = 2.')
      return [unlisted(tenant), parseCount(weight)]
    }),
  )
}

const SIZE: Codec<number> = {
  example: '10mb',
  format: String,
  parse(text) {
    // The console itself writes sizes such as 1.5 MiB.
    const [, amount, unit] = /^(\d+(?:\.\d+)?) *([KMGT])iB$/i.exec(ungrouped(text)) ?? []
    const bytes = unit
      ? Math.round(Number(amount) * parseSize(`1${unit}b`)!)
      : parseSize(ungrouped(text).replace(/ +(?=[a-z])/i, ''))
    if (bytes === undefined || !Number.isSafeInteger(bytes))
      throw new Error('Enter a number of bytes, or a size such as 10mb.')
    return bytes
  },
}

const RANGE: Codec<Value<'backoff'>> = {
  example: '1s to 5min',
  format: ({ minMs, maxMs }) => `${exactDuration(minMs)} to ${exactDuration(maxMs)}`,
  parse(text) {
    const [, min = text, max = text] = /^(.*?)to(.*)$/.exec(text) ?? []
    return { minMs: parseDuration(min), maxMs: parseDuration(max) }
  },
}

const RATE: Codec<Rate> = {
  example: '100 per 1s',
  format: ({ count, periodMs }) => `${count} per ${exactDuration(periodMs)}`,
  parse(text) {
    const [, count, period] = /^(.*?)per(.*)$/.exec(text) ?? []
    if (count === undefined) throw new Error('Enter a number and a period, such as 100 per 1 s.')
    return { count: parseCount(count), periodMs: parseDuration(period) }
  },
}

const FILTER: Codec<Value<'filter'>> = {
  example: 'type = order, refund',
  format: ({ field, values }) => `${listed(field)} = ${values.map(listed).join(', ')}`,
  parse(text) {
    const [, field, values] = /^(.*?)=(.*)$/.exec(text) ?? []
    if (field === undefined) throw new Error('Enter a field and its values, such as type = order, refund.')
    return { field: unlisted(field), values: values.split(',').map(unlisted) }
  },
}

const WEIGHTS: Codec<Value<'weights'>> = {
  example: 'acme = 3, globex = 2',
  format: weights =>
    Object.entries(weights)
      .map(([tenant, weight]) => `${listed(tenant)} = ${weight}`)
      .join(', '),
  /** Only the differences, since the server keeps the weight of a tenant that is left out. */
  parse(text, previous) {
    const [before, after] = [parseWeights(previous), parseWeights(text)]
    const tenants = [...before.keys(), ...after.keys()].filter(tenant => before.get(tenant) !== after.get(tenant))
    return Object.fromEntries(tenants.map(tenant => [tenant, after.get(tenant) ?? null]))
  },
}

const CODECS: Readonly<Record<OptionKind, Codec<unknown>>> = {
  count: { format: String, parse: parseCount },
  size: SIZE,
  duration: { example: '30s or 7d', format: exactDuration, parse: parseDuration },
  name: { format: String, parse: String },
  choice: { format: String, parse: String },
  range: RANGE,
  rate: RATE,
  filter: FILTER,
  weights: WEIGHTS,
}

export interface PolicyRow {
  readonly name: string
  readonly kind: OptionKind
  readonly label: string
  readonly hint: string
  readonly choices?: Readonly<Record<string, string>>
  /** Empty if the option is not set. */
  readonly text: string
}

const UNTIL_RESUMED = 'Until resumed'
const isOpenPause = (name: string, value: unknown): boolean => name === 'pauseMs' && isEndless(value as number)

export function policyRows<Options>(table: OptionTable<Options>, policy: Options): PolicyRow[] {
  return optionsIn(table).map(([name, { keyword, kind, label, summary, choices }]) => {
    const { example, format } = CODECS[kind]
    return {
      name,
      kind,
      label,
      hint: `${keyword}: ${summary}${example === undefined ? '' : `, such as ${example}`}`,
      choices: choices && { '': 'Not set', ...choices },
      text: policy[name] === null ? '' : isOpenPause(name, policy[name]) ? UNTIL_RESUMED : format(policy[name]),
    }
  })
}

/** Only the edited options, so that another operator's change to the others survives. */
export function policyChanges(rows: readonly PolicyRow[], values: Readonly<Record<string, string>>): object {
  const changes: Record<string, unknown> = {}
  for (const { name, kind, label, text } of rows) {
    if (values[name] === text) continue
    try {
      const value = values[name].trim() === '' ? null : CODECS[kind].parse(values[name], text)
      const hasSameWeights = kind === 'weights' && value !== null && Object.keys(value as object).length === 0
      if (!hasSameWeights) changes[name] = value
    } catch (cause) {
      throw new Error(`${label}: ${(cause as Error).message}`, { cause })
    }
  }
  return changes
}
