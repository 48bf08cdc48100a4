// Spread arguments go on the stack, so `f(...list)` throws for a list of about 120,000 items. The server and its tools
// may spread only lists whose length no client controls. Use a loop, or pass the array (`ctx.effect` takes one).

import t from 'tap'
import * as ts from 'typescript/ast'
import { SLOW } from '../support/slow.js'
import { filesIn, textOf } from '../support/sources.js'
import { parse } from '../support/syntax.js'

/** By file: the first name in each spread expression that is known to be short. */
const BOUNDED: Record<string, readonly string[]> = {
  'archive/branches': ['notes', 'best', 'others'],
  'archive/routes': ['running', 'furthestOfEach', 'replaced', 'isReplica'],
  'archive/views': ['views'],
  'base/cgroup-memory': ['values', 'names', 'unused'],
  'base/json-lines': ['values', 'pair'],
  'base/process-limits': ['cgroups'],
  'cli/admin/policy-sections': ['optional'],
  'cli/admin/repair': ['lossesOf'],
  'cli/admin/stream-load': ['progress', 'released', 'ids', 'rest', 'unlimited'],
  'cli/demo/past-day': ['texts'],
  'cli/events/erase': ['nouns'],
  'cli/events/server': ['args'],
  'cluster/failover/election': ['intact'],
  'commands/keys/restore': ['replace'],
  'commands/list/list-move-many': ['rangeAt', 'effect'],
  'commands/mailbox/mailbox': ['state'],
  'commands/mailbox/mailbox-append': ['numbers'],
  'commands/server/info': ['PRINTERS'],
  'commands/server/latency-graph': ['shown', 'columns'],
  'commands/shared/help': ['sentences'],
  'commands/queue/delivery/idle-consumers': ['starts'],
  'commands/queue/policy/group-config': ['pair'],
  'commands/queue/policy/idle-groups': ['starts'],
  'commands/stream/groups/group': ['made', 'read'],
  'commands/stream/groups/read-group': ['claimed'],
  'commands/queue/schedule/schedule': ['waitArguments'],
  'commands/stream/read/scan': ['isReverse'],
  'commands/stream/write/add': ['exactTrimOptions'],
  'commands/string/bit-values': ['bitsOf'],
  'commands/zset/zset-move': ['effect'],
  'exec/command-runner': ['event'],
  'exec/staged-arguments': ['chunks'],
  'http/backend/letter-routes': ['page'],
  'http/backend/queue-routes': ['jobs'],
  'http/backend/trim-routes': ['left'],
  'http/health/diagnosis': ['isOverdue'],
  'resp/output-chunks': ['parts'],
  'storage/btree/tree-snapshot': ['rowsOfPage'],
  'storage/disk/disk-space': ['allowances', 'verdicts'],
  'storage/disk/return-policy': ['samples'],
  'storage/disk/space-return': ['now'],
  'types/queue/prefix/prefix-registry': ['stored'],
  'types/queue/prefix/profiles': ['chain'],
  'types/queue/prefix/shares': ['totalsOf'],
  'storage/lmdb/free-list': ['largeValuePlace'],
  'storage/lmdb/page-file': ['largeValuePlace'],
  'types/queue/policy/small-tree': ['inserted'],
  'types/queue/policy/text-list': ['inserted'],
  'types/stream/packed/packed-reads': ['ranksOf'],
}

t.test('no list of unbounded length is spread into a call', SLOW, async t => {
  const unreviewed: string[] = []
  for (const path of filesIn('src', ['.ts'])) {
    if (!textOf(path).includes('...')) continue
    const bounded = BOUNDED[path.slice('src/'.length, -'.ts'.length)] ?? []
    const visit = (node: ts.Node): void => {
      if (ts.isSpreadElement(node) && ts.isCallOrNewExpression(node.parent)) {
        if (!bounded.includes(/\w+/.exec(node.getText())![0])) unreviewed.push(`${path}: ${node.getText()}`)
      }
      node.forEachChild(visit)
    }
    visit(parse(path))
  }
  t.same(unreviewed, [])
})
