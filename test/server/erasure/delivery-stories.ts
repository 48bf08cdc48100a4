// The stories of the model of erasure for what the server keeps beside values: producers, delivery state, job records
// and definitions.

import { entries, times } from './model.js'
import type { Model, Story, Wait } from './model.js'

const LONG_MS = 9_000_000
const returns = (command: string, count: number): Wait => ({ command, reply: new RegExp(`^:${count}\r`) })
const shows = (command: string, field: string, count: number): Wait => ({
  command,
  reply: new RegExp(`\n${field}\r\n:${count}\r`),
})
const idsOf = (numbers: readonly number[]): string => numbers.map(n => `${n}-0`).join(' ')

/** Each story gets a stream with the group g: an empty one, and one with so many finished entries that it is paged. */
function inBothForms(stories: Record<string, Story>): Record<string, Story> {
  const inForm = (story: Story, old: number): Story =>
    function* (model, key) {
      yield [...times(old, i => `XADD ${key} 0-${i + 1} f v`), `XGROUP CREATE ${key} g $ MKSTREAM`]
      yield* story(model, key)
    }
  return Object.fromEntries(
    Object.entries(stories).flatMap(([name, story]) => [
      [`packed ${name}`, inForm(story, 0)],
      [`paged ${name}`, inForm(story, 1000)],
    ]),
  )
}

const read = (key: string, count = 1, consumer = 'c'): string =>
  `XREADGROUP GROUP g ${consumer} COUNT ${count} STREAMS ${key} >`

/** Entry 1-0 becomes a dead letter. */
function* dying(model: Model, key: string): ReturnType<Story> {
  yield [
    `XCFGSET ${key} GROUP g MAXDELIVER 3 FAIRBY user`,
    `XADD ${key} 1-0 user ${model.doomed()} ${model.doomed()} ${model.text(true)}`,
  ]
  yield [read(key), `XNACK ${key} g FATAL IDS 1 1-0 REASON ${model.doomed()} STACK ${model.doomed()}`]
  yield returns(`XLEN ${key}:dead`, 1)
}

/** Each user has two entries, and every tenth user is erased: some in flight, some waiting, some never read. */
const routed = (option: string): Story =>
  function* (model, key) {
    const count = key.startsWith('packed') ? 12 : 300
    const users = times(count, i => (i % 10 === 0 ? model.doomed() : model.kept()))
    const doomed = times(2 * count, i => i + 1).filter(n => Math.floor((n - 1) / 2) % 10 === 0)
    yield [`XCFGSET ${key} GROUP g ${option} ACKWAIT ${LONG_MS}`]
    yield times(2 * count, i => `XADD ${key} ${i + 1}-0 user ${users[Math.floor(i / 2)]}`)
    yield [read(key, count / 2)]
    yield [`XDEL ${key} ${idsOf(doomed)}`]
    // An entry in flight keeps its order key locked until its worker answers.
    yield [`XACK ${key} g ${idsOf(doomed.filter(n => n % 2 === 1 && n <= count))}`]
  }

const IN_BOTH_FORMS: Record<string, Story> = {
  *'expired producers'(model, key) {
    yield [`XCFGSET ${key} IDMP-DURATION 1`]
    yield times(key.startsWith('packed') ? 3 : 150, () => `XADD ${key} IDMP ${model.doomed()} ${model.doomed()} * f v`)
    yield shows(`XINFO STREAM ${key}`, 'pids-tracked', 0)
  },
  *'cleared producers'(model, key) {
    yield times(3, () => `XADD ${key} IDMP ${model.doomed()} ${model.doomed()} * f v`)
    yield [`XCFGSET ${key} IDMP-DURATION 7`]
  },
  *'dead letters'(model, key) {
    yield* dying(model, key)
    yield [`XDEL ${key} 1-0`, `XTRIM ${key}:dead MAXLEN 0`]
  },
  *redriven(model, key) {
    yield* dying(model, key)
    yield returns(`XREDRIVE ${key} g`, 1)
    yield [`XDEL ${key} 1-0`]
  },
  *'waiting retries'(model, key) {
    yield [`XCFGSET ${key} GROUP g MAXDELIVER 3 FAIRBY user ORDERBY order`]
    yield [`XADD ${key} 1-0 user ${model.doomed()} order ${model.doomed()} text ${model.text(true)}`, read(key)]
    yield [`XNACK ${key} g FAIL IDS 1 1-0 DELAY ${LONG_MS} REASON ${model.doomed()}`]
    yield [`XDEL ${key} 1-0`]
  },
  'order keys': routed('ORDERBY user'),
  tenants: routed('FAIRBY user'),
  *'replaced options'(model, key) {
    const [weighted, limited] = [model.doomed(), model.doomed()]
    yield [
      `XCFGSET ${key} GROUP g FAIRBY user WEIGHT ${weighted} 3 FILTER kind 1 ${model.doomed()}`,
      `XCFGSET ${key} GROUP g DEADLETTER ${model.doomed()}`,
    ]
    yield [`XTENANT SET ${key} g ${limited} MAXPENDING 1`, `XADD ${key} 1-0 user ann`, read(key)]
    yield [`XCFGSET ${key} GROUP g WEIGHT ${weighted} NONE FILTER NONE DEADLETTER NONE`]
    yield [`XTENANT SET ${key} g ${limited} MAXPENDING NONE`]
  },
  *consumers(model, key) {
    const [deleted, group] = [model.doomed(), model.doomed()]
    yield [...entries(model, key, 1, 2, () => false), read(key, 1, deleted), read(key, 1, model.doomed())]
    yield [`XGROUP CREATE ${key} ${group} 0`, `XCFGSET ${key} GROUP ${group} CONSUMERTTL ${LONG_MS}`]
    yield [
      `XGROUP DELCONSUMER ${key} g ${deleted}`,
      `XGROUP DESTROY ${key} ${group}`,
      `XCFGSET ${key} GROUP g CONSUMERTTL 1`,
    ]
    yield { command: `XINFO CONSUMERS ${key} g`, reply: /^\*0/ }
  },
  *schedules(model, key) {
    const name = model.kept()
    yield [`XCFGSET ${key} IDMP-DURATION 1`, `XSCHEDULE ${key} NAME ${name} EVERY ${LONG_MS} text ${model.text(true)}`]
    yield [`XSCHEDULE ${key} NAME ${name} EVERY ${LONG_MS} text ${model.text(false)}`, `XTRIM ${key} MAXLEN 0`]
    yield [`XSCHEDULE ${key} IDMP ${model.doomed()} ${model.doomed()} IN 1 text ${model.text(true)}`]
    yield [`XSCHEDULE ${key} NAME ${model.doomed()} IN 1 text ${model.text(true)}`]
    yield returns(`XLEN ${key}`, 2)
    yield [`XTRIM ${key} MAXLEN 0`]
  },
  *retention(model, key) {
    yield [...entries(model, key, 1, 6, n => n < 5), `XREADGROUP GROUP g c NOACK STREAMS ${key} >`]
    yield [`XCFGSET ${key} MAXLEN 2`]
    yield returns(`XLEN ${key}`, 2)
  },
  *'former key names'(model, key) {
    const name = `${key}:${model.doomed()}`
    yield [`XPREFIXSET ${key}: GROUP g ACKWAIT ${LONG_MS}`, `RENAME ${key} ${name}`, `XADD ${name} 1-0 f v`]
    yield [`XSCHEDULE ${name} IN ${LONG_MS} f v`, `XREADPREFIX ${key}: g c`]
    yield [`RENAME ${name} ${key}:new`]
  },
}

/** Two jobs end: the first with a result, and the second, which has failed before, as a dead one. */
function* endingJobs(model: Model, key: string, options: string, ids: readonly string[]): ReturnType<Story> {
  yield [`XCFGSET ${key} QUEUE ${options} GROUP g MAXDELIVER 3 FAIRBY tenant`]
  yield ids.map(
    (id, i) =>
      `XADD ${key} ${i + 1}-0 job ${id} name ${model.doomed()} tenant ${model.doomed()} data ${model.text(true)}`,
  )
  yield [read(key, 2), `XEXTEND ${key} g c IDS 2 1-0 2-0 PROGRESS ${model.doomed()} ${model.doomed()}`]
  yield [`XNACK ${key} g FAIL IDS 1 2-0 DELAY 0 REASON ${model.doomed()} STACK ${model.doomed()}`]
  yield [`XJOBDONE ${key} g 1-0 ${model.text(true)} ${model.doomed()}`]
  yield { command: read(key), reply: /2-0/ }
  yield [`XNACK ${key} g FATAL IDS 1 2-0 REASON ${model.doomed()} STACK ${model.doomed()}`]
  yield shows(`XJOBINFO ${key}`, 'open', 0)
}

export const DELIVERY_STORIES: Record<string, Story> = {
  ...inBothForms(IN_BOTH_FORMS),
  *'removed job records'(model, key) {
    const ids = times(2, () => model.doomed())
    yield* endingJobs(model, key, '', ids)
    yield [`XJOBREMOVE ${key} IDS 2 ${ids.join(' ')}`]
  },
  *'expired job records'(model, key) {
    yield* endingJobs(
      model,
      key,
      'KEEP 1000 KEEPDEAD 1000',
      times(2, () => model.doomed()),
    )
    yield shows(`XJOBINFO ${key}`, 'ended', 0)
    yield returns(`XLEN ${key}:dead`, 0)
    yield [`XTRIM ${key} MAXLEN 0`]
  },
  *'prefix definitions'(model, key) {
    const [prefix, group] = [`${model.doomed()}:`, model.doomed()]
    yield [`XPREFIXSET ${prefix} GROUP g`, `XPREFIXSET ${key}: GROUP ${group} FILTER kind 1 ${model.doomed()}`]
    yield [`XADD ${prefix}a * f v`, `XADD ${key}:a * f v`]
    yield [
      `DEL ${prefix}a`,
      `XPREFIXDEL ${prefix}`,
      `XPREFIXDEL ${key}: GROUP ${group}`,
      `XGROUP DESTROY ${key}:a ${group}`,
    ]
  },
  *functions(model) {
    const [name, body] = [model.doomed(), `function() return '${model.doomed()}' end`]
    yield [`FUNCTION LOAD "#!lua name=${name}\\nredis.register_function('${name}', ${body})"`]
    yield [`FUNCTION DELETE ${name}`]
  },
  *'expiring fields'(model, key) {
    const names = times(400, i => (i % 10 === 0 ? model.doomed() : model.kept()))
    yield names.flatMap(name => [`HSET ${key} ${name} v`, `HPEXPIRE ${key} ${LONG_MS} FIELDS 1 ${name}`])
    yield names.flatMap((name, i) => (i % 10 === 0 ? `HDEL ${key} ${name}` : []))
  },
}
