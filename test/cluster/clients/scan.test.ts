// XSCAN on a cluster: it is routed by its key, also between the steps of one call.

import t from 'tap'
import { hashSlot } from 'millrace-shared/hash-slot'
import { emptyKernelCache } from '../../support/cold-device.js'
import { SLOW } from '../../support/slow.js'
import { unloadEverything } from '../../support/unload.js'
import { needsEtcd } from '../harness.js'
import { startShards } from './fixture.js'

const SCAN = 'XSCAN c - + WHERE n 7 IDSONLY'
const moved = ({ port }: { port: number }): string => `-MOVED ${hashSlot('c')} 127.0.0.1:${port}\r\n`

t.test(
  'the owner and its replica search, and a call whose slot moves is redirected',
  { ...SLOW, ...needsEtcd },
  async t => {
    const { nodes, setOwnerOfC } = await startShards(t)
    const [owner, other, replica] = await Promise.all(nodes.slice(0, 3).map(node => node.connect()))
    const adds = Array.from({ length: 2000 }, (_, i) => `XADD c ${i + 1} n ${i + 1} p ${'x'.repeat(1000)}`)
    await owner.lines([...adds, 'WAIT 1 0'])
    const found = '*2\r\n$-1\r\n*1\r\n$3\r\n7-0\r\n'
    t.same(await owner.lines([SCAN]), [found])
    t.same(await other.lines([SCAN]), [moved(nodes[0])])
    t.same(await replica.lines([SCAN, 'READONLY', SCAN]), [moved(nodes[0]), '+OK\r\n', found])

    await unloadEverything(nodes[0].server)
    const device = emptyKernelCache(t)
    let change: Promise<void> | undefined
    device.duringFetch = async () => (device.fetched.length > 20 ? (change ??= setOwnerOfC(1)) : undefined)
    t.same(await owner.lines([SCAN]), [moved(nodes[1])])
  },
)
