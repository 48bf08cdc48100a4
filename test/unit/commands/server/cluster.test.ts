import t from 'tap'
import { clusterCommands } from '../../../../src/commands/cluster/cluster-commands.js'
import { againstRedis } from '../../../support/against-redis.js'

t.test('CLUSTER and its modes answer as redis-server outside a cluster', t =>
  againstRedis(t, clusterCommands, [
    ...clusterCommands[0]
      .subcommands!.filter(({ name }) => !/myshardid|relay|evidence/.test(name))
      .map(({ name, arity }) => [...name.split('|'), ...Array.from({ length: Math.abs(arity) - 2 }, () => '1')]),
    'CLUSTER',
    'CLUSTER NOSUCH',
    'CLUSTER INFO x',
    'ASKING',
    'READONLY',
    'READONLY x',
    'READWRITE',
  ]),
)
