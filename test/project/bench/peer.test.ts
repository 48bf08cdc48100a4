import t from 'tap'
import { Client } from '../../../bench/harness/client.js'
import { Peer } from '../../../bench/harness/peer.js'
import { SLOW } from '../../support/slow.js'

t.test('a server named with --compare is flushed only if it was empty before', SLOW, t =>
  Peer.millrace().use(async ({ port }) => {
    const client = await Client.connect(port)
    t.teardown(() => client.close())
    const compare = () => new Peer(`127.0.0.1:${port}`, 'everysec').use(() => client.call('SET', 'measured', 1))
    await compare()
    t.same(await client.call('KEYS', '*'), [])
    await client.call('SET', 'kept', 1)
    await t.rejects(compare(), /must be empty/)
    t.same(await client.call('KEYS', '*'), ['kept'])
  }),
)
