// Where the matrix does not compare byte by byte, each with its reason.

/** Rows that no cell sends, because they would end or change the server for all cells behind them. */
export const UNSENT: ReadonlyMap<string, string> = new Map([
  ['shutdown', 'ends the server; test/main proves it'],
  ['quit', 'ends the connection; it is part of the state "closing"'],
  ['monitor', 'makes the connection show every later cell; it is a state of its own'],
  ['sync', 'sends bytes that are no reply; commands/sync proves it'],
  ['psync', 'as sync; test/server/replication proves it'],
  ['xupstream', 'internal: unknown to clients'],
  ['script|debug', 'the reference refuses it in a pipeline, which the cells are'],
  ['pfselftest', 'takes the reference seconds; differential/corrections runs it'],
  ['slotmove', 'the reference has no such command; test/cluster/reshard proves it'],
  ['scrub', 'the reference has no such command; test/unit/integrity proves it'],
  ['retention', 'the reference has no such command; test/server/cli/admin/restored-retention.test.ts proves it'],
  ['vacuum', 'the reference has no such command; test/server/erasure proves it'],
  ['cluster|evidence', 'the reference has no such command; test/cluster/recovery proves it'],
  ['cluster|myshardid', 'the reference has no such command; test/cluster/clients proves it'],
  ['cluster|relay', 'sent between nodes; test/cluster/clients proves it'],
  ['ximport', 'internal: unknown to clients'],
  ['xclaimed', 'internal: unknown to clients'],
  ['xdelivered', 'internal: unknown to clients'],
  ['xgroupstate', 'internal: unknown to clients'],
  ['xidmpexpire', 'internal: unknown to clients'],
  ['xredrive', 'no row of the reference has both its flags and its errors; test/server/delivery proves it'],
  ...['xdelletters', 'xtenant', 'xtenant|set', 'xtenant|get', 'xtenant|purge', 'xtenant|help'].map(
    name => [name, 'the reference has no such command; test/server/delivery proves it'] as const,
  ),
  ...['xprefixset', 'xprefixsetid', 'xprefixget', 'xprefixdel', 'xprefixlist', 'xreadprefix', 'xredriveprefix'].map(
    name => [name, 'no row of the reference takes a prefix in place of keys; test/server/prefix proves it'] as const,
  ),
  ['xcopies', 'the reference has no such command; test/server/cli/events proves it'],
  ['xscan', 'the reference has no such command; test/server/scan proves it'],
  ...['xfollow', 'xunfollow', 'xreadfollowed'].map(
    name => [name, 'the reference has no such command; test/server/follow proves it'] as const,
  ),
  ...['xmack', 'xmnack'].map(
    name => [name, 'the reference has no such command; test/server/prefix proves it'] as const,
  ),
  ...['xprefixapply', 'xprefixadopted', 'xprefixload'].map(name => [name, 'internal: unknown to clients'] as const),
  ...['mbappend', 'mbdrain', 'mbfollow', 'mbmaterialize', 'mbrange', 'mbread', 'mbtrim', 'mbinfo', 'mbwait'].map(
    name => [name, 'no row of the reference takes keys of two types; test/unit/commands/mailbox proves it'] as const,
  ),
  ...['mqstore', 'mqfetch'].map(
    name => [name, 'the reference has no such command; test/unit/commands/message-queue proves it'] as const,
  ),
  ...['zmove', 'bzmove', 'zmovemember'].map(
    name => [name, 'no row of the reference moves between sorted sets; test/unit/commands/moves proves it'] as const,
  ),
  ...'abandoned add cancel counts details done ended fields get history info promote remove retry revoke scan set wait'
    .split(' ')
    .map(name => [`xjob${name}`, 'the reference has no job records; test/server/delivery proves it'] as const),
  ['mbreplaced', 'internal: unknown to clients'],
  ['xnodelimits', 'internal: unknown to clients'],
  ['stage', 'internal: unknown to clients'],
  ['staged', 'internal: unknown to clients'],
])

/**
 * Commands that Redis 7.0 lacks, later ones and our own, each with a command of 7.0 that has the same flags: the
 * reference's refusal of that one, with the name exchanged, is what is expected.
 */
export const LATER: ReadonlyMap<string, string> = new Map([
  ['waitaof', 'wait'],
  ['client|setinfo', 'client|setname'],
  ['client|no-touch', 'client|no-evict'],
  ...['hexpire', 'hpexpire', 'hexpireat', 'hpexpireat', 'hgetex', 'hgetdel'].map(name => [name, 'hdel'] as const),
  ...['httl', 'hpttl', 'hexpiretime', 'hpexpiretime'].map(name => [name, 'hmget'] as const),
  ['hpersist', 'hdel'],
  ['hsetex', 'hset'],
  ['msetex', 'msetnx'],
  ['delex', 'del'],
  ['delifeq', 'getdel'],
  ['digest', 'get'],
  ['increx', 'incr'],
  ['lmovem', 'lmove'],
  ['blmovem', 'blmove'],
  ['xackdel', 'xack'],
  ['xdelex', 'xdel'],
  ['xnack', 'xclaim'],
  ['xextend', 'xclaim'],
  ['xcancel', 'xclaim'],
  ['xstatus', 'xpending'],
  ['xschedule', 'xadd'],
  ['xunschedule', 'xdel'],
  ['xcfgrestore', 'xsetid'],
  ['xscheduled', 'xrange'],
  ['xcfgget', 'xinfo|groups'],
  ['xtenants', 'xpending'],
  ...['xcfgset', 'xidmprecord'].map(name => [name, 'xsetid'] as const),
])

/** Rows whose replies tell of the server, the clock or chance: only the type of the reply is compared. */
export const VARYING: ReadonlySet<string> = new Set([
  'client|id',
  'client|info',
  'client|list',
  'client|kill',
  'time',
  'lolwut',
  'role',
  'info',
  'lastsave',
  'hello',
  'command|count',
  'command|list',
  'command|info',
  'command|docs',
  'config|get',
  'slowlog|get',
  'slowlog|len',
  'latency|latest',
  'latency|histogram',
  'latency|doctor',
  'latency|reset',
  'memory|usage',
  'memory|stats',
  'memory|doctor',
  'memory|malloc-stats',
  'acl|cat',
  'acl|genpass',
  'acl|list',
  'acl|log',
  'acl|getuser',
  'acl|users',
  'function|stats',
  'function|dump',
  'object|idletime',
  'dump',
  'randomkey',
  'spop',
  'srandmember',
  'hrandfield',
  'zrandmember',
  'dbsize',
  'scan',
  'bgsave',
  'bgrewriteaof',
  'wait',
])

/** Explanations are our own sentences. */
export function isHelp(name: string): boolean {
  return name.endsWith('|help')
}

/** Single cells, by the first word of the state and the row: why they differ, and what is in our reply. */
export const CELLS: ReadonlyMap<string, { readonly why: string; readonly ours: RegExp }> = new Map([
  [
    'expired memory|usage',
    // What Redis says depends on whether another cell has met the key before.
    { why: 'Redis tells the size of a key whose time has come; here it is gone for everybody', ours: /any [$_]/ },
  ],
  ...['blpop', 'brpop', 'blmove', 'blmovem', 'brpoplpush', 'bzpopmin', 'bzpopmax', 'wait', 'waitaof'].map(
    name =>
      [
        `script ${name}`,
        { why: 'Redis 7.0 refuses it in scripts', ours: /\n([$*]|null |-WRONGTYPE|any :|answered)/ },
      ] as const,
  ),
  ...['beside', 'expired'].map(
    state => [`${state} xschedule`, { why: 'its stand-in repeats the ID of XADD', ours: /answered/ }] as const,
  ),
  ['full xcfgset', { why: 'its stand-in XSETID is refused when memory is full, it is not', ours: /-ERR no such key/ }],
])
