import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { Integrity } from '../../../src/integrity/integrity.js'

function setUp(t: Test) {
  const dir = t.testdir()
  mkdirSync(join(dir, 'store'))
  const state = { quarantined: 0, requests: 0 }
  const log = { warning: () => undefined, notice: () => undefined }
  const open = () => new Integrity({ dir, log, quarantinedKeys: () => state.quarantined })
  const start = () => {
    const integrity = open()
    integrity.start({ request: () => void state.requests++, schedule: () => undefined })
    return integrity
  }
  return { dir, state, open, start }
}

t.test('the first finding is kept as one printable line, survives a restart and then asks for a scrub', async t => {
  const { state, start } = setUp(t)
  const first = start()
  t.equal(first.corruption, undefined)
  first.report('key a\r\nb')
  first.report('another')
  t.equal(first.corruption, 'key a\\r\\nb')
  t.equal(state.requests, 0)
  t.equal(start().corruption, 'key a\\r\\nb')
  t.equal(state.requests, 1)
})

t.test('an empty marker, as a full disk leaves it, is a finding', async t => {
  const { dir, start } = setUp(t)
  writeFileSync(join(dir, 'store/CORRUPT'), '')
  t.match(start().corruption, /before the last restart/)
})

t.test('a server that never starts writes no marker', async t => {
  const { dir, open } = setUp(t)
  open().report('x')
  t.same(readdirSync(join(dir, 'store')), [])
})

t.test('only a clean pass that began after the last finding clears it, and not while a key is quarantined', async t => {
  const { state, start } = setUp(t)
  const integrity = start()
  const early = integrity.beginPass()
  integrity.report('x')
  early()
  t.equal(integrity.corruption, 'x')
  state.quarantined = 1
  integrity.beginPass()()
  t.equal(integrity.corruption, 'x')
  state.quarantined = 0
  integrity.beginPass()()
  t.equal(integrity.corruption, undefined)
  t.equal(start().corruption, undefined)
})

t.test('a full sync clears a finding, and one that fails changes nothing', async t => {
  const integrity = setUp(t).start()
  const failing = async () => {
    integrity.report('in the copy')
    throw new Error('bad copy')
  }
  await t.rejects(integrity.replacing(failing), /bad copy/)
  t.equal(integrity.corruption, undefined)
  integrity.report('x')
  await t.rejects(integrity.replacing(failing), /bad copy/)
  t.equal(integrity.corruption, 'x')
  await integrity.replacing(async () => undefined)
  t.equal(integrity.corruption, undefined)
})
