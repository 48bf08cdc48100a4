// Whatever CONFIG SET and ACL SETUSER accept is the same after CONFIG REWRITE or ACL SAVE and a restart.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ReplyError } from '../../../src/base/errors.js'
import { AclFault } from '../../../src/commands/acl/acl-selector.js'
import { AclUsers, isUserName } from '../../../src/commands/acl/acl-users.js'
import { commandTable } from '../../../src/commands/all-commands.js'
import { quoteWord } from '../../../src/config/config-file.js'
import { Config } from '../../../src/config/config.js'
import { requestOf } from '../../../src/resp/request.js'
import { seeded, sized } from '../../support/seeded.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'

const SCALE = process.env.LONG ? 20 : 1
const random = seeded()
t.comment(`SEED=${random.seed}`)
const table = commandTable()
const CHARACTERS = [...'aA**(())""\'\\#|~ \n\r\t\0\x1b\xa0\xff']
const SELECTOR_RULES = '+@all -@all +@read -@fast +get -get -echo +config|get -config allkeys resetkeys &*'.split(' ')
const USER_RULES = 'on off nopass reset resetpass clearselectors skip-sanitize-payload'.split(' ')
const VALUES = `yes,no,,0,1,7,-1,100,2mb,50%,1e-7 99.9,9223372036854775807,18446744073709551615,constructor,__proto__,
1 2 3,60 1 30 5,KEA,AnKm,pubsub 1mb 2kb 3,nosave now,always,allkeys-lru,warning`.split(/,\n?/)

const several = (max: number, make: () => string): string[] => Array.from({ length: random.below(max + 1) }, make)
const text = (): string => several(3, () => random.pick(CHARACTERS)).join('')

function start(file: string, ...flags: string[]): { config: Config; users: AclUsers } {
  const config = Config.fromCommandLine([file, ...flags])
  const users = new AclUsers(table, config)
  users.loadAtStart()
  return { config, users }
}

function fileWith(content: string): string {
  const path = join(tempDir(t), 'file')
  writeFileSync(path, content)
  return path
}

/** Adds a user with random rules. Returns the first arguments that they mention. */
function addUser(users: AclUsers, name: string): string[] {
  const mentioned = ['other']
  const selectorRule = (): string => {
    if (random.chance(0.3)) return random.pick(SELECTOR_RULES)
    mentioned.push(text())
    return random.pick(['~', '%R~', '%W~', '%RW~', '&', '+echo|']) + mentioned.at(-1)
  }
  const selector = (): string => `(${several(4, () => random.pick([quoteWord, String])(selectorRule())).join(' ')})`
  const makers = [selectorRule, selectorRule, selector, selector, () => `>${text()}`, () => random.pick(USER_RULES)]
  const user = users.newUser(name)
  for (const rule of ['(~a) +get)', ...several(16, () => random.pick(makers)())]) {
    try {
      user.apply(rule)
    } catch (error) {
      if (!(error instanceof AclFault)) throw error
    }
  }
  users.put(user)
  return mentioned
}

/** Command rules are compared by effect: one that has become redundant is dropped on loading. */
function permissions(users: AclUsers, name: string, firstArguments: string[]): string {
  const { flags, passwords, selectors } = users.get(name)!
  const bare = requestOf(['command'])
  const described = selectors.map(selector => [
    selector.allKeys,
    selector.describe().keys,
    selector.describe().channels,
    table.entries.map(command => Number(selector.allows(command, bare))).join(''),
    firstArguments.filter(word => selector.allows(table.byName('echo')!, requestOf(['echo', word]))),
  ])
  return JSON.stringify([flags, passwords, described])
}

for (const command of ['CONFIG REWRITE', 'ACL SAVE']) {
  t.test(`users survive ${command}`, async t => {
    const file = fileWith(command === 'ACL SAVE' ? `aclfile ${fileWith('')}` : '')
    const { config, users } = start(file)
    const names = ['', ...Array.from({ length: 600 * SCALE }, (_, i) => text() + i)].filter(isUserName)
    const added = names.map(name => ({ name, words: addUser(users, name) }))
    if (command === 'ACL SAVE') users.save()
    else config.rewrite()
    const after = start(file).users
    const changed = added.filter(
      ({ name, words }) => permissions(users, name, words) !== permissions(after, name, words),
    )
    t.same(
      changed.map(({ name }) => users.get(name)!.line()),
      [],
    )
    t.equal(after.all.length, users.all.length)
  })
}

t.test('directives survive CONFIG REWRITE, also against an included file', SLOW, async t => {
  const file = fileWith(`timeout 3\ninclude ${fileWith('timeout 7\nsave 5 5\nrequirepass old\nprotected-mode no')}\n`)
  for (let round = 0; round < sized(2, 6) * SCALE; round++) {
    const { config } = start(file)
    for (const [name] of config.match(['*'])) {
      for (const value of several(20, () => (random.chance(0.3) ? text() + text() : random.pick(VALUES)))) {
        try {
          config.set([[name, value]])
        } catch (error) {
          if (!(error instanceof ReplyError)) throw error
        }
      }
    }
    config.rewrite()
    t.strictSame(Object.fromEntries(start(file).config.match(['*'])), Object.fromEntries(config.match(['*'])))
  }
})

t.test('users of included files and of the command line survive CONFIG REWRITE', async t => {
  const file = fileWith(`user a on\ninclude ${fileWith('user changed on >old\nuser deleted on nopass')}\n`)
  const { config, users } = start(file, '--user', 'flag', 'on')
  users.get('changed')!.apply('<old')
  users.delete('deleted')
  config.rewrite()
  const after = start(file, '--user', 'flag', 'on').users
  t.notOk(after.get('changed')!.accepts('old'))
  t.equal(after.get('deleted'), undefined)
  t.ok(after.get('flag')!.enabled)
})
