// The arguments of the commands that Millrace shares with Redis, in the notation of syntax.ts. A command that Redis
// lacks, or that Millrace extends, gives its `syntax` in its definition.

import type { CommandMetadata } from './metadata.js'

const AMOUNT = '[<COUNT count | EXACTLY exactly:integer> <OBO | BULK>]'
const KEYS = 'key [key ...]'
const CLIENT_TYPE = '<NORMAL | MASTER | REPLICA | PUBSUB>'
const SCAN = 'cursor [MATCH pattern] [COUNT count]'
const SORT = 'key [BY pattern] [LIMIT offset count] [GET pattern ...] [ASC | DESC] [ALPHA]'
const EXPIRE_IF = '[NX | XX | GT | LT]'
const EXPIRY = 'EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds'
const COMPARE = 'IFEQ ifeq-value | IFNE ifne-value | IFDEQ ifdeq-digest | IFDNE ifdne-digest'
const FIELDS = 'FIELDS numfields field [field ...]'
const WEIGHTED = `numkeys ${KEYS} [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX | COUNT>]`
const UNIT = '<M | KM | FT | MI>'
const RADIUS = `radius ${UNIT} [WITHCOORD] [WITHDIST] [WITHHASH] [COUNT count [ANY]] [ASC | DESC]`
const VERTEX = 'longitude latitude'
const GEO_SEARCH =
  `<<FROMMEMBER member | FROMLONLAT longitude latitude> <BYRADIUS radius ${UNIT} | BYBOX width height ${UNIT}> | ` +
  `BYPOLYGON num-vertices:integer ${VERTEX} ${VERTEX} ${VERTEX} [${VERTEX} ...]> [ASC | DESC] [COUNT count [ANY]]`
const REFERENCES = '[KEEPREF | DELREF | ACKED]'
const IDS = 'IDS numids id [id ...]'
const TRIM = '<MAXLEN | MINID> [= | ~] threshold [LIMIT count]'
const READ_OPTIONS = '[COUNT count] [MAXCOUNT maxcount:integer] [MAXSIZE maxsize:integer] [BLOCK milliseconds]'

/** Commands with the same syntax share an entry. */
const SYNTAX: Readonly<Record<string, string>> = {
  // Connection and server
  auth: '[username] password',
  hello: '[protover:integer [AUTH username password] [SETNAME clientname]]',
  ping: '[message]',
  echo: 'message',
  select: 'index',
  'client|list': `[TYPE ${CLIENT_TYPE}] [ID client-id [client-id ...]]`,
  'client|kill':
    `<address | <ID client-id | TYPE ${CLIENT_TYPE} | USER username | ADDR address | ` +
    'LADDR address | SKIPME <YES | NO> | MAXAGE seconds ...>>',
  'client|setname': 'connection-name',
  'client|setinfo': '<LIB-NAME libname | LIB-VER libver>',
  'client|no-evict client|no-touch': '<ON | OFF>',
  'client|reply': '<ON | OFF | SKIP>',
  'client|pause': 'timeout:integer [WRITE | ALL]',
  'client|unblock': 'client-id [TIMEOUT | ERROR]',
  'client|tracking': '<ON | OFF> [REDIRECT client-id] [PREFIX prefix ...] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]',
  'client|caching': '<YES | NO>',
  'command|list': '[FILTERBY <MODULE module-name | ACLCAT category | PATTERN pattern>]',
  'command|info command|docs': '[command-name ...]',
  'command|getkeys command|getkeysandflags': 'command [arg ...]',
  'config|get': 'parameter [parameter ...]',
  'config|set': 'parameter value [parameter value ...]',
  info: '[section ...]',
  'slowlog|get': '[count]',
  'latency|history latency|graph': 'event',
  'latency|reset': '[event ...]',
  'latency|histogram': '[command ...]',
  'memory|usage': 'key [SAMPLES count]',
  debug: 'subcommand [arg ...]',
  bgsave: '[SCHEDULE]',
  wait: 'numreplicas timeout:integer',
  waitaof: 'numlocal numreplicas timeout:integer',
  'replicaof slaveof': '<host port | NO ONE>',
  psync: 'replicationid offset',
  replconf: '[option value ...]',
  failover: '[TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds]',
  shutdown: '[NOSAVE | SAVE] [NOW] [FORCE] [ABORT]',
  lolwut: '[VERSION version:integer]',
  'acl|cat': '[category]',
  'acl|deluser': 'username [username ...]',
  'acl|dryrun': 'username command [arg ...]',
  'acl|genpass': '[bits:integer]',
  'acl|getuser': 'username',
  'acl|log': '[count | RESET]',
  'acl|setuser': 'username [rule ...]',

  // Keys
  'del unlink exists touch watch': KEYS,
  'type ttl pttl expiretime pexpiretime persist dump': 'key',
  'object|encoding object|freq object|idletime object|refcount': 'key',
  scan: `${SCAN} [TYPE type]`,
  keys: 'pattern',
  expire: `key seconds ${EXPIRE_IF}`,
  pexpire: `key milliseconds ${EXPIRE_IF}`,
  expireat: `key unix-time-seconds ${EXPIRE_IF}`,
  pexpireat: `key unix-time-milliseconds ${EXPIRE_IF}`,
  'rename renamenx': 'key newkey',
  move: 'key db [REPLACE]',
  copy: 'source destination [DB destination-db:integer] [REPLACE]',
  restore: 'key ttl:integer serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency:integer]',
  migrate:
    'host port <key | ""> destination-db:integer timeout:integer [COPY] [REPLACE] ' +
    `[AUTH password | AUTH2 username password] [KEYS ${KEYS}]`,
  'flushdb flushall script|flush function|flush': '[ASYNC | SYNC]',
  swapdb: 'index1 index2',
  sort: `${SORT} [STORE destination:2]`,
  sort_ro: SORT,

  // Strings, bitmaps and HyperLogLog
  'get getdel strlen incr decr digest': 'key',
  set: `key value [NX | XX | ${COMPARE}] [GET] [${EXPIRY} | KEEPTTL]`,
  'setnx getset append delifeq': 'key value',
  setex: 'key seconds value',
  psetex: 'key milliseconds value',
  'mset msetnx': 'key value [key value ...]',
  msetex: `numkeys key value [key value ...] [NX | XX] [${EXPIRY} | KEEPTTL]`,
  'mget pfcount': KEYS,
  getex: `key [${EXPIRY} | PERSIST]`,
  delex: `key [${COMPARE}]`,
  'getrange substr': 'key start:integer end:integer',
  setrange: 'key offset value',
  incrby: 'key increment:integer',
  decrby: 'key decrement:integer',
  incrbyfloat: 'key increment:double',
  increx:
    'key [BYFLOAT float:double | BYINT integer:integer] [LBOUND lowerbound] [UBOUND upperbound] [SATURATE] ' +
    '[EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST] [ENX] [NX | XX]',
  lcs: 'key1 key2 [LEN] [IDX] [MINMATCHLEN min-match-len:integer] [WITHMATCHLEN]',
  setbit: 'key offset value:integer',
  getbit: 'key offset',
  bitcount: 'key [start:integer end:integer [BYTE | BIT]]',
  bitpos: 'key bit:integer [start:integer [end:integer [BYTE | BIT]]]',
  bitop: `<AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE> destkey:key ${KEYS}`,
  bitfield:
    'key [GET encoding offset | [OVERFLOW <WRAP | SAT | FAIL>] ' +
    '<SET encoding offset value:integer | INCRBY encoding offset increment:integer> ...]',
  bitfield_ro: 'key [GET encoding offset ...]',
  pfadd: 'key [element ...]',
  pfmerge: 'destkey:key [sourcekey:key ...]',
  pfdebug: 'subcommand key',

  // Sets
  'scard smembers': 'key',
  'sadd srem smismember': 'key member [member ...]',
  smove: 'source destination member',
  'spop srandmember': 'key [count]',
  sismember: 'key member',
  'sscan zscan': `key ${SCAN}`,
  'sinter sunion sdiff': KEYS,
  'sinterstore sunionstore sdiffstore': `destination ${KEYS}`,
  'sintercard zintercard': `numkeys ${KEYS} [LIMIT limit]`,

  // Hashes
  'hgetall hkeys hvals hlen': 'key',
  'hset hmset': 'key field value [field value ...]',
  hsetnx: 'key field value',
  'hdel hmget': 'key field [field ...]',
  hincrby: 'key field increment:integer',
  hincrbyfloat: 'key field increment:double',
  'hget hexists hstrlen': 'key field',
  hscan: `key ${SCAN} [NOVALUES]`,
  hrandfield: 'key [count [WITHVALUES]]',
  hexpire: `key seconds ${EXPIRE_IF} ${FIELDS}`,
  hpexpire: `key milliseconds ${EXPIRE_IF} ${FIELDS}`,
  hexpireat: `key unix-time-seconds ${EXPIRE_IF} ${FIELDS}`,
  hpexpireat: `key unix-time-milliseconds ${EXPIRE_IF} ${FIELDS}`,
  'httl hpttl hexpiretime hpexpiretime hpersist hgetdel': `key ${FIELDS}`,
  hgetex: `key [${EXPIRY} | PERSIST] ${FIELDS}`,
  hsetex: `key [FNX | FXX] [${EXPIRY} | KEEPTTL] FIELDS numfields field value [field value ...]`,

  // Lists
  llen: 'key',
  'lpush rpush lpushx rpushx': 'key element [element ...]',
  'lpop rpop': 'key [count]',
  lmpop: `numkeys ${KEYS} <LEFT | RIGHT> [COUNT count]`,
  blmpop: `timeout:double numkeys ${KEYS} <LEFT | RIGHT> [COUNT count]`,
  lindex: 'key index',
  'lrange ltrim zremrangebyrank': 'key start:integer stop:integer',
  lpos: 'key element [RANK rank:integer] [COUNT num-matches:integer] [MAXLEN len:integer]',
  lset: 'key index element',
  lrem: 'key count element',
  linsert: 'key <BEFORE | AFTER> pivot element',
  lmove: 'source destination <LEFT | RIGHT> <LEFT | RIGHT>',
  blmove: 'source destination <LEFT | RIGHT> <LEFT | RIGHT> timeout:double',
  lmovem: `source destination <LEFT | RIGHT> <LEFT | RIGHT> ${AMOUNT}`,
  blmovem: `source destination <LEFT | RIGHT> <LEFT | RIGHT> timeout:double ${AMOUNT}`,
  rpoplpush: 'source destination',
  brpoplpush: 'source destination timeout:double',
  'blpop brpop bzpopmin bzpopmax': `${KEYS} timeout:double`,

  // Sorted sets and GEO
  zcard: 'key',
  zadd: 'key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...]',
  zincrby: 'key increment:double member',
  zscore: 'key member',
  'zmscore zrem': 'key member [member ...]',
  'zrank zrevrank': 'key member [WITHSCORE]',
  zrange: 'key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]',
  zrevrange: 'key start:integer stop:integer [WITHSCORES]',
  zrangebyscore: 'key min:double max:double [WITHSCORES] [LIMIT offset count]',
  zrevrangebyscore: 'key max:double min:double [WITHSCORES] [LIMIT offset count]',
  zrangebylex: 'key min max [LIMIT offset count]',
  zrevrangebylex: 'key max min [LIMIT offset count]',
  zrangestore: 'destination source min max [BYSCORE | BYLEX] [REV] [LIMIT offset count]',
  'zcount zremrangebyscore': 'key min:double max:double',
  'zlexcount zremrangebylex': 'key min max',
  'zpopmin zpopmax': 'key [count]',
  zmove: 'source destination <MIN | MAX | BYSCORE score-min:double score-max:double> [COUNT count]',
  bzmove: 'source destination <MIN | MAX> timeout:double [COUNT count]',
  zmovemember: 'source destination [NX | XX] MEMBERS nummembers member [member ...]',
  zmpop: `numkeys ${KEYS} <MIN | MAX> [COUNT count]`,
  bzmpop: `timeout:double numkeys ${KEYS} <MIN | MAX> [COUNT count]`,
  'zunion zinter': `${WEIGHTED} [WITHSCORES]`,
  'zunionstore zinterstore': `destination ${WEIGHTED}`,
  zdiff: `numkeys ${KEYS} [WITHSCORES]`,
  zdiffstore: `destination numkeys ${KEYS}`,
  zrandmember: 'key [count [WITHSCORES]]',
  geoadd: 'key [NX | XX] [CH] longitude latitude member [longitude latitude member ...]',
  'geopos geohash': 'key [member ...]',
  geodist: `key member1 member2 [${UNIT}]`,
  georadius: `key longitude latitude ${RADIUS} [STORE key | STOREDIST key]`,
  georadius_ro: `key longitude latitude ${RADIUS}`,
  georadiusbymember: `key member ${RADIUS} [STORE key | STOREDIST key]`,
  georadiusbymember_ro: `key member ${RADIUS}`,
  geosearch: `key ${GEO_SEARCH} [WITHCOORD] [WITHDIST] [WITHHASH]`,
  geosearchstore: `destination source ${GEO_SEARCH} [STOREDIST]`,

  // Streams
  'xlen xinfo|groups': 'key',
  xack: 'key group id [id ...]',
  xackdel: `key group ${REFERENCES} ${IDS}`,
  xadd:
    `key [NOMKSTREAM] ${REFERENCES} [IDMPAUTO pid | IDMP pid iid] [${TRIM}] ` +
    '<* | id> field value [field value ...]',
  xautoclaim: 'key group consumer min-idle-time start [COUNT count] [JUSTID]',
  xcfgset: 'key [IDMP-DURATION seconds] [IDMP-MAXSIZE count]',
  xclaim:
    'key group consumer min-idle-time id [id ...] [IDLE ms] [TIME unix-time-milliseconds] ' +
    '[RETRYCOUNT count] [FORCE] [JUSTID] [LASTID lastid]',
  xdel: 'key id [id ...]',
  xdelex: `key ${REFERENCES} ${IDS}`,
  'xgroup|create': 'key group <id | $> [MKSTREAM] [ENTRIESREAD entries-read:integer]',
  'xgroup|createconsumer xgroup|delconsumer': 'key group consumer',
  'xgroup|destroy xinfo|consumers': 'key group',
  'xgroup|setid': 'key group <id | $> [ENTRIESREAD entries-read:integer]',
  xidmprecord: 'key pid iid id',
  'xinfo|stream': 'key [FULL [COUNT count]]',
  xnack: `key group <SILENT | FAIL | FATAL> ${IDS} [RETRYCOUNT count] [FORCE]`,
  xpending: 'key group [[IDLE min-idle-time:integer] start end count [consumer]]',
  xrange: 'key start end [COUNT count]',
  xrevrange: 'key end start [COUNT count]',
  xread: `${READ_OPTIONS} STREAMS ${KEYS} id [id ...]`,
  xsetid: 'key last-id [ENTRIESADDED entries-added:integer] [MAXDELETEDID max-deleted-id]',
  xtrim: `key ${TRIM} ${REFERENCES}`,

  // Pub/Sub
  subscribe: 'channel [channel ...]',
  'unsubscribe pubsub|numsub': '[channel ...]',
  psubscribe: 'pattern [pattern ...]',
  punsubscribe: '[pattern ...]',
  ssubscribe: 'shardchannel [shardchannel ...]',
  'sunsubscribe pubsub|shardnumsub': '[shardchannel ...]',
  publish: 'channel message',
  spublish: 'shardchannel message',
  'pubsub|channels pubsub|shardchannels': '[pattern]',

  // Scripts and functions
  'eval eval_ro': 'script numkeys [key ...] [arg ...]',
  'evalsha evalsha_ro': 'sha1 numkeys [key ...] [arg ...]',
  'fcall fcall_ro': 'function numkeys [key ...] [arg ...]',
  'script|debug': '<YES | SYNC | NO>',
  'script|exists': 'sha1 [sha1 ...]',
  'script|load': 'script',
  'function|delete': 'library-name',
  'function|list': '[LIBRARYNAME library-name-pattern] [WITHCODE]',
  'function|load': '[REPLACE] function-code',
  'function|restore': 'serialized-value [FLUSH | APPEND | REPLACE]',

  // Cluster
  'cluster|addslots cluster|delslots': 'slot [slot ...]',
  'cluster|addslotsrange cluster|delslotsrange': 'start-slot end-slot [start-slot end-slot ...]',
  'cluster|count-failure-reports cluster|forget cluster|replicas cluster|replicate cluster|slaves': 'node-id',
  'cluster|countkeysinslot': 'slot',
  'cluster|failover': '[FORCE | TAKEOVER]',
  'cluster|getkeysinslot': 'slot count',
  'cluster|keyslot': 'key:string',
  'cluster|meet': 'ip port [cluster-bus-port:integer]',
  'cluster|reset': '[HARD | SOFT]',
  'cluster|set-config-epoch': 'config-epoch:integer',
  'cluster|setslot': 'slot <IMPORTING node-id | MIGRATING node-id | NODE node-id | STABLE>',
}

let byName: ReadonlyMap<string, string> | undefined

/** Empty for a command without arguments. */
export function syntaxOf(spec: Pick<CommandMetadata, 'name' | 'syntax'>): string {
  byName ??= new Map(Object.entries(SYNTAX).flatMap(([names, syntax]) => names.split(' ').map(name => [name, syntax])))
  return spec.syntax ?? byName.get(spec.name) ?? ''
}
