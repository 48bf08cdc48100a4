import t from 'tap'
import { hashSlot } from 'millrace-shared/hash-slot'
import { deadLetterKey, isDeadLetterKey, isReachableFrom } from '../../../src/base/dead-letter-key.js'
import { seeded } from '../../support/seeded.js'

t.test("the key has the stream's hash tag, or its name as one", async t => {
  t.equal(deadLetterKey('dead', 'hooks:42'), 'dead:{hooks:42}')
  t.equal(deadLetterKey('dead', 'hooks:{eu}:42'), 'dead:{eu}')
  t.equal(deadLetterKey('{eu}:dead', '{eu}:42'), '{eu}:dead')
  t.notOk(isDeadLetterKey('dead', 'deadline:{1}'))
})

t.test("it is in the stream's slot whatever braces the name has", async t => {
  const random = seeded()
  const name = (): string => Array.from({ length: random.below(6) }, () => random.pick([...'{}a\xff'])).join('')
  const wrong = Array.from({ length: 3000 }, () => [name(), name(), name()]).filter(([prefix, rest, target]) => {
    const key = deadLetterKey(target, prefix + rest)
    return (
      isReachableFrom(prefix, target) && (hashSlot(key) !== hashSlot(prefix + rest) || !isDeadLetterKey(target, key))
    )
  })
  t.same(wrong, [], `SEED=${random.seed}`)
})
