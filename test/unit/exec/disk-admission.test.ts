import t from 'tap'
import { AMPLE_HEADROOM, DiskLevel } from '../../../src/base/disk-headroom.js'
import { commandTable } from '../../../src/commands/all-commands.js'
import type { Durability } from '../../../src/commands/table/server.js'
import { Flag } from '../../../src/commands/table/spec.js'
import { diskRefusal } from '../../../src/exec/disk-admission.js'
import type { Request } from '../../../src/resp/request.js'

const sorted = (...lists: string[]): string[] => lists.join(' ').split(/\s+/).toSorted()
const SETUP = 'xgroup|create xgroup|createconsumer xprefixset'
const MOVES = 'lmove blmove rpoplpush brpoplpush lmovem blmovem zmove bzmove zmovemember'
const DELIVERY = 'xreadgroup xreadprefix xclaim xautoclaim xextend xnack xmnack xgroup|setid xprefixsetid'
const FREEING = `del delex delifeq unlink getdel flushall flushdb migrate function|delete function|flush hdel hgetdel
  spop srem lpop rpop lmpop blpop brpop blmpop lrem ltrim zpopmin zpopmax zmpop bzpopmin bzpopmax bzmpop zrem
  zremrangebylex zremrangebyrank zremrangebyscore xack xmack xackdel xjobdone xjobremove xdel xdelex xdelletters xtrim
  xunschedule xgroup|destroy xgroup|delconsumer xprefixdel xtenant|purge xcfgset xjobset mbtrim expire pexpire expireat
  pexpireat`
const { entries } = commandTable()

/** The commands with `flag` that a full disk admits. */
function admitted(flag: number, level: DiskLevel, volumeLevel = DiskLevel.Ample): string[] {
  const headroom = { ...AMPLE_HEADROOM, level, volumeLevel }
  const durability = { disk: { refusal: () => 'MISCONF', headroom } } as unknown as Durability
  return entries
    .filter(command => (command.flags & flag) !== 0)
    .filter(command => diskRefusal(durability, command, { from: 0, to: 1 } as Request) === undefined)
    .map(({ name }) => name)
    .toSorted()
}

t.test('consumers may add data until the reserve is overdrawn', async t => {
  t.same(admitted(Flag.DenyOom, DiskLevel.Exhausted), sorted(SETUP, MOVES))
  t.same(admitted(Flag.DenyOom, DiskLevel.Overdrawn), sorted(SETUP))
})

t.test('the end of the file system is kept for freeing space', async t => {
  t.same(admitted(Flag.Write, DiskLevel.Exhausted, DiskLevel.Spent), sorted(SETUP, FREEING, DELIVERY))
  t.same(admitted(Flag.Write, DiskLevel.Spent, DiskLevel.Stalled), sorted(SETUP, FREEING))
})
