// The order of a slot's requests while ioredis has no route for it.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { Command } from 'ioredis'
import type { Cluster } from 'ioredis'
import t from 'tap'
import { ClusterOrder } from '../../src/common/cluster-order.js'

t.test('requests leave one at a time until the route is known', async t => {
  const sent: Command[] = []
  const slots: string[][] = []
  const sendCommand = (command: Command) => {
    sent.push(command)
    return command.promise
  }
  const order = new ClusterOrder({ slots, sendCommand, options: { enableOfflineQueue: true } } as unknown as Cluster)
  const answer = async (index: number) => {
    sent[index].resolve('OK')
    await nextTurn()
    return sent.map(({ args }) => args[1]).join('')
  }
  for (const value of 'abcd') void order.send(new Command('SET', ['k', value]))
  t.equal(await answer(0), 'ab')
  slots[sent[0].getSlot()!] = ['127.0.0.1:1']
  t.equal(await answer(1), 'abcd')
})
