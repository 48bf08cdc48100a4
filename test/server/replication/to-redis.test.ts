// A Redis replica discards the transaction around a command that it does not know, so none may reach it by oversight.

import t from 'tap'
import { commandTable } from '../../../src/commands/all-commands.js'
import { Flag } from '../../../src/commands/table/metadata.js'
import { TRANSLATIONS } from '../../../src/replication/to-redis.js'

/** Handled by isPolicyEffect() or effectAsCommands(). */
const HANDLED_APART = 'xcfgrestore xschedule xunschedule xclaimed xgroupstate xprefixapply xjobset'
/** Their requests never reach the translation: they name other effects, or frame a long argument in the journal. */
const NOT_EFFECTS = `delifeq hexpire hpexpire hexpireat hgetex xextend xreadprefix xredrive xredriveprefix xtenant
  xcancel xdelletters xreadgroup lmovem blmovem increx zmove zmovemember bzmove mbmaterialize stage staged
  xjobadd xjobdone xjobcancel xjobremove xjobretry xjobpromote xjobrevoke xjobabandoned xmack xmnack mqstore mqfetch
  mbdrain`

t.test('each write command that Redis 7.0 lacks is translated, or is known not to be an effect', async t => {
  const known = new Set(`${HANDLED_APART} ${NOT_EFFECTS}`.split(/\s+/))
  const lacking = commandTable()
    .entries.filter(({ flags }) => (flags & (Flag.Write | Flag.Internal)) !== 0)
    .filter(({ flags, spec }) => (flags & Flag.Internal) !== 0 || spec.syntax || !/^([1-6]\.|7\.0\.)/.test(spec.since))
    .map(({ name }) => name.split('|')[0])
  t.ok(lacking.includes('xnack') && lacking.includes('xdelivered'), 'newer and internal commands are among them')
  t.same(
    lacking.filter(name => !known.has(name) && !TRANSLATIONS.has(name.toUpperCase())),
    [],
  )
})
