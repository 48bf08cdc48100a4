// A unit test of a handler needs no server, because a job is a plain object: node --test examples/images/order.test.mjs

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fulfil } from './order.mjs'

test('an order has one child for each width, and reports its progress', async () => {
  const progress = []
  const order = { id: 'o1', data: { widths: [64, 128] }, progress: value => progress.push(value) }
  const renders = { addMany: async jobs => jobs, result: async id => `${id}.pgm` }
  assert.deepEqual(await fulfil(order, renders), ['o1-64.pgm', 'o1-128.pgm'])
  assert.deepEqual(progress, [50, 100])
})
