// What the simulation sends: at least one template for each command of the table. Templates end at a line break or `;`.
//
//   $name   a generated argument (workload.ts)      a|b,c|   one of: a, the two arguments b c, nothing
//   *word   the word, repeated                      #word    the same, after the number of repetitions
//   A & B   consecutive commands                    3x ...   the template's weight

export interface Family {
  /** Gives a value some size. Sent when a run begins, and now and then. */
  readonly fill: string
  readonly commands: string
}

const MATERIALIZE =
  'MBMATERIALIZE 8 marks zset0 zset1 periods ids0 ids1 $mailbox 1 -1 259200 $ahead ' +
  'RECORDS $member $logOffset 1 0 $day $value'

/** One event for the mailbox `hash3 stream3`, as the recipients of a log record. */
const RECIPIENTS = '\0\0\0\x01\0\x013\0\x01\0\0\0\0\x01m\0\0\0\x01p'
const DRAIN =
  `HSET marks wm_layout packed-v2 wm_epoch 1 wm_blob ${'\0'.repeat(19)} & DEL log hash3 stream3 & ` +
  `XADD log 1-0 d $member t $soonMs|1 b ${RECIPIENTS} & XADD log 2-0 d $member t $soonMs b ${RECIPIENTS}|$value & ` +
  'MBDRAIN marks zset0 zset1 periods ids0 ids1 log hash stream 1 -1 259200 $ahead & MBWAIT log 0 1'

const FOLLOW =
  'HSET marks wm_layout packed-v2 wm_epoch 1 wm_blob $lanes & ' +
  'MBFOLLOW 3 marks hash3 stream3 1 $ahead POSITIONS 0 $logOffset & XREADFOLLOWED & XUNFOLLOW STREAMS marks stream3'

const FETCH = 'MQFETCH 7 mqMeta mqQueues hash0 zset0 mqHeld zset1 hash1 q'
const LATE_US = 4e15

export const FAMILIES: Readonly<Record<string, Family>> = {
  stream: {
    fill: `EVAL $xaddMany 1 $stream $many $value & XGROUP CREATE $same $group 0`,
    commands: `
      8x XADD $stream ||||NOMKSTREAM |||$trim * $member $value
      3x XADD $stream IDMP,$consumer,$member|IDMPAUTO,$consumer * f $value
      XIDMPRECORD $stream $consumer $member $id; XCFGSET $stream IDMP-DURATION|IDMP-MAXSIZE $count
      3x XSCHEDULE $stream IN,$count|IN,2500|AT,$soonMs|AT,1 $member $value; XUNSCHEDULE $stream 1-1|1-2|1-3
      2x XSCHEDULE $stream NAME $consumer IN,$count|IN,2500|EVERY,3600000|CRON,0\t0\t29\t2\t*,TZ,Asia/Tokyo f $value
      XUNSCHEDULE $stream NAME $consumer; XSCHEDULED $stream NAMES|NAME,$consumer
      2x XSCHEDULE $stream IDMP $consumer m1|$member IN,$count|IN,2500|AT,1 f $value
      2x XCFGSET $stream MAXLEN,$count|MAXAGE,3000|MAXBYTES,5000|MAXBACKLOG,$many|MAXLEN,NONE |DROP,ANY|FSYNC,ALWAYS
      XSCHEDULED $stream |COUNT,2; XCFGGET $stream; XCFGRESTORE $stream COUNTER,trimmed,$count|SCHEDULED,1-2,f,$value
      2x XTRIM $stream $trim $policy; XDEL $stream *$id; XDELEX $stream $policy IDS #$id
      XSETID $stream $id|$soonMs |ENTRIESADDED,100000; XLEN $stream; XINFO STREAM $stream |FULL
      XRANGE $stream -|$id + |COUNT,$count; XREVRANGE $stream +|$id - |COUNT,$count
      XSCAN $stream -|$id + |COUNT,$count |CONTAINS,1|IDSONLY
      XREAD COUNT $count |BLOCK,0 STREAMS $stream 0|$id|$
      COPY $stream $stream REPLACE; DEL $stream`,
  },
  group: {
    fill: `EVAL $xaddMany 1 $stream $many $value & XGROUP CREATE $same g0 0 & XGROUP CREATE $same g1 0`,
    commands: `
      4x XGROUP CREATE $stream $group 0|0|$ MKSTREAM ||ENTRIESREAD,$count; XGROUP DESTROY $stream $group
      2x XGROUP CREATECONSUMER $stream $group $consumer; XGROUP DELCONSUMER $stream $group $consumer
      4x XGROUP DESTROY $stream g2 & XGROUP CREATE $same g2 0 & XGROUP CREATECONSUMER $same g2 c0 & $firstDelivery
      XGROUP SETID $stream $group 0|$id|$; 3x XADD $stream * f $value
      8x XREADGROUP GROUP $group $consumer COUNT $count|$many |||NOACK|BLOCK,0|CLAIM,$idle STREAMS $stream >
      2x XREADGROUP GROUP $group $consumer COUNT $count|$many WITHDELIVERY STREAMS $stream >
      XREADGROUP GROUP $group $consumer COUNT $count STREAMS $stream 0|$id
      XREADGROUP GROUP $group $consumer COUNT $count STREAMS $stream $stream > >
      3x XACK $stream $group *$id; 2x XACKDEL $stream $group $policy IDS #$id; XTRIM $stream $trim $policy
      2x XNACK $stream $group SILENT|FAIL|FATAL IDS #$id ||FORCE|RETRYCOUNT,$count
      XNACK $stream $group SILENT,UNSTARTED|FAIL|FATAL IDS #$id OWNER $consumer
      2x XEXTEND $stream $group $consumer IDS #$id |DELIVERY,1
      XNACK $stream $group SILENT|FAIL|FATAL IDS #$id |DELIVERY,1 REASON $member
      2x XMACK 2 $stream $stream $group IDS #$id IDS #$id; 2x XMNACK $group $consumer *$stream,$id,1,-1,$member
      3x XCANCEL $stream $group IDS #$id; XSTATUS $stream $group IDS #$id
      3x XCLAIM $stream $group $consumer $idle *$id ||IDLE,$idle|RETRYCOUNT,$count|LASTID,$id |FORCE |JUSTID
      3x XAUTOCLAIM $stream $group $consumer $idle 0|$id COUNT $count|$many |JUSTID
      3x XCFGSET $stream GROUP $group $delivery DEADLETTER dead; XCFGGET $stream GROUP $group
      XMNACK $group $consumer *$stream,$id,1,$idle,$member
      XNACK $stream $group SILENT,UNSTARTED|FAIL IDS #$id DELAY $idle; XREDRIVE $stream $group |COUNT,$count
      XDELLETTERS $stream $group LETTERS #$id; XREDRIVE $stream $group IDS #$id
      XCOPIES $stream $group LETTERS|REDRIVEN|REDRIVEN,AFTER,$id
      XPENDING $stream $group; 3x XPENDING $stream $group |IDLE,$idle - + $many |$consumer
      XINFO GROUPS $stream; XINFO CONSUMERS $stream $group; XINFO STREAM $stream FULL`,
  },
  fair: {
    fill: `EVAL $xaddTenants 1 $stream $many $count & XGROUP CREATE $same g0 0 & XCFGSET $same GROUP g0 $routing`,
    commands: `
      8x XADD $stream * f $member level $count; 2x XSCHEDULE $stream IN $count f $member
      3x XCFGSET $stream GROUP $group $routing; 4x XCFGSET $stream GROUP $group $fairness
      XCFGSET $stream GROUP $group FAIRBY f $tenantLimit; 2x XTENANTS $stream $group |BY,SIZE|BY,AGE |COUNT,$count
      8x XREADGROUP GROUP g0 $consumer COUNT $count STREAMS $stream >; XCFGSET $stream MAXLEN 0|$many|NONE
      3x XTENANT SET $stream g0 $member $ownLimit; XTENANT GET $stream g0 $member
      XTENANT PURGE $stream g0 $member |RETRIES
      XCFGSET $stream GROUP $group MAXBACKLOGPER $many|NONE; XDEL $stream *$id`,
  },
  jobs: {
    fill: `XGROUP CREATE $stream g0 0 MKSTREAM & XJOBSET $same g0 f & EVAL $xaddTenants 1 $same $many $many`,
    commands: `
      4x XJOBSET $stream g0 f|f|f|level |KEEP,1000|KEEP,4000; XJOBSET $stream NONE|g1,f|g0,f; XJOBINFO $stream
      2x XCFGSET $stream QUEUE GROUP g0 |KEEP,4000|MAXAGE,4000|ORDERBY,NONE DEADLETTER NONE
      XGROUP DESTROY $stream g0 & XCFGSET $same QUEUE GROUP g0 DEADLETTER NONE
      10x XJOBADD $stream 0|0|0|$count|2500 f $member v $value; 3x XJOBCANCEL $stream $member
      6x XJOBDONE $stream g0 *$id,$value,$count; 3x XEXTEND $stream g0 $consumer IDS 1 $id PROGRESS $count
      5x XJOBADD $stream |ONCE,$member JOBS |REUSE |MAXDELIVER,1 0|2500 1 f $member 0 2 f $member name $count
      2x XJOBREMOVE $stream |ONCE,$count IDS 1 $member; 2x XJOBRETRY $stream 0 STATE dead
      XJOBPROMOTE $stream |ONCE,$count IDS 1 $member; XJOBPROMOTE $stream 0 STATE scheduled|waiting
      XJOBREVOKE $stream $member; XJOBABANDONED $stream $member 0; XCFGSET $stream ONCE $count GROUP g0 PAUSE NONE
      XJOBREMOVE $stream 0 STATE scheduled|waiting|running|done|dead|cancelled; XJOBHISTORY $stream
      XJOBSCAN $stream 0 STATE scheduled|waiting|running|done|dead|cancelled DETAILS|TALLY
      XJOBCOUNTS $stream; XJOBDETAILS $stream $member
      4x XJOBGET $stream *$member; XJOBFIELDS $stream $member; XJOBENDED $stream 0|$count|$
      EVAL $call 0 XJOBWAIT $stream $member 0; XJOBWAIT $stream absent 0`,
  },
  // A read names one stream as its prefix, since the order of turns need not survive a crash.
  prefix: {
    fill: `XPREFIXSET stream0|stream1 GROUP g0 $delivery & EVAL $xaddMany 1 $stream $count v`,
    commands: `
      4x XPREFIXSET $prefix GROUP $group |$delivery |DEADLETTER,dead|DEADLETTER,stream2|EXHAUSTED,DISCARD
      2x XPREFIXSET $prefix MAXLEN,0|MAXLEN,$count|MAXAGE,3000|MAXBACKLOG,$many|MAXLEN,NONE |DROP,ANY|FSYNC,ALWAYS
      XPREFIXSET $stream GROUP $group $routing|RATE,$many,$ms|RATE,NONE|PAUSE,$idle|FAIRBY,f,WEIGHT,$member,$count
      XPREFIXSET $prefix IDLETTL $ms|NONE; XREDRIVEPREFIX $prefix $group |COUNT,$count
      XCFGSET $stream GROUP $group PAUSE $idle; XREDRIVE $stream $group
      XPREFIXSETID $prefix $group 0|$id; XPREFIXSET $prefix GROUP $group START,$id|HOLD,NO|HOLD,YES
      XPREFIXSET $prefix MAXTOTALBYTES,5000|MAXTOTALBYTES,NONE|GROUPTTL,3s|COMPRESSION,ZSTD|COMPRESSION,NONE
      XPREFIXDEL $prefix |GROUP,$group|GROUP,$group,DESTROY; XPREFIXLIST; 8x XADD $stream * f $member; 2x DEL $stream
      12x XREADPREFIX $stream $group $consumer COUNT $count|$many ||||NOACK|BLOCK,0|WITHDELIVERY`,
  },
  // Days pass through AHEAD. Other commands reach these keys too, which a mailbox must report and survive.
  mailbox: {
    fill: `MBAPPEND 2 $mailbox 1 259200 $ahead GROUPS $logOffset 1 0 $day $value`,
    commands: `
      12x MBAPPEND 2 $mailbox 1 259200 $ahead GROUPS $logOffset 1 0 $day $value|$value|$value|$blob
      2x MBAPPEND 2 $mailbox 1 259200 $ahead GROUPS $logOffset 2 0 $day a 7 $sameDay b
      2x MBAPPEND 4 $mailbox $mailbox 1 259200 |STOP $ahead GROUPS $logOffset 1 0 $day a $logOffset 1 0 $day c
      3x MBRANGE $mailbox 1 -1|$logOffset 1000000 |COUNT,$count $ahead; MBINFO $mailbox 1 $ahead
      2x MBTRIM $mailbox 1 |BEFORE,$logOffset $ahead; DEL $mailbox
      HSET marks wm_layout packed-v2 wm_epoch 1 wm_blob ${'\0'.repeat(19)} & ${MATERIALIZE}
      ${DRAIN}
      ${FOLLOW}
      HSET marks wm_layout packed-v2 wm_epoch 1 wm_blob $lanes & MBREAD $mailbox marks registry 1 0 $logOffset $ahead`,
  },
  // Other commands damage the hash and the sorted sets. A receipt is a time, so only a planted one can be confirmed.
  messages: {
    fill: `HSETNX mqMeta clock 0 & HSETNX mqMarks q 0 & HSET mqQueues q {"leaseMs":2000}`,
    commands: `
      8x MQSTORE 9 mqMeta mqMsgs mqLast mqTimes mqQueues mqMarks hash0 mqCounter zset0 c p $many 1 q c 1|01 *$value
      MQSTORE 4 mqMeta hash1 mqOther zset1 c p $many 0 $blob; DEL mqHeld
      4x ${FETCH} $count|$many
      2x ZADD mqHeld ${LATE_US} 1 & ${FETCH} 0|$count 1 ${LATE_US}`,
  },
  crowd: {
    fill: `EVAL $xaddMany 1 $stream $many v & EVAL $manyGroups|$manyConsumers 1 $same 70|270`,
    commands: `
      XTRIM $stream $trim DELREF|ACKED; XDELEX $stream DELREF|ACKED IDS #$id; XGROUP DESTROY $stream $group
      XACKDEL $stream $group DELREF|ACKED IDS #$id; UNLINK $stream; XPENDING $stream $group - + 9`,
  },
  string: {
    fill: `SET $string $blob`,
    commands: `
      3x SET $string $value|$int|$blob ||NX|XX |GET ||KEEPTTL|PX,$ms; SETNX $string $value; GETSET $string $value
      SETEX $string $count $value; PSETEX $string $ms $int; MSET *$string,$value; MSETNX *$string,$int
      2x APPEND $string $value|$blob; 2x SETRANGE $string $offset $value; SETBIT $string $offset 0|1
      INCR $string; DECR $string; INCRBY $string $int; DECRBY $string $int; INCRBYFLOAT $string $score
      INCREX $string |BYINT,$int|BYFLOAT,$score |UBOUND,$int |SATURATE |PERSIST|PX,$ms|PX,$ms,ENX
      GET $string; MGET $string $string; GETDEL $string; GETEX $string PERSIST|PX,$ms; STRLEN $string
      GETRANGE $string $int $offset; SUBSTR $string $int $int; MSET a $member b $member & LCS a b
      GETBIT $string $offset; BITCOUNT $string; BITPOS $string 0|1; BITOP AND|OR|XOR|DIFF|ONE $string $string $string
      BITFIELD $string OVERFLOW WRAP|SAT|FAIL INCRBY|SET i5|u3|i64 $offset $int; BITFIELD_RO $string GET u9 $offset
      SET $string $value IFEQ|IFNE $value |KEEPTTL|PX,$ms; DELEX $string IFEQ|IFNE $value; DELIFEQ $string $value
      DIGEST $string; MSETEX 2 $string $value $string $value |NX|XX |KEEPTTL|PX,$ms
      2x PFADD hll|hll2 *$member; PFCOUNT hll |hll2; PFMERGE hll|$string hll2; PFDEBUG TODENSE|DECODE hll2`,
  },
  hash: {
    fill: `EVAL $hsetMany 1 $hash $many $value`,
    commands: `
      4x HSET $hash *$member,$value; HMSET $hash *$member,$int; HSETNX $hash $member $value; 2x HDEL $hash *$member
      HINCRBY $hash $member $int; HINCRBYFLOAT $hash $member $score; HGET $hash $member; HMGET $hash *$member
      HEXISTS $hash $member; HSTRLEN $hash $member; HLEN $hash; HGETALL $hash; HKEYS $hash; HVALS $hash
      HRANDFIELD $hash $int; HSCAN $hash 0; HPERSIST $hash FIELDS #$member
      HEXPIRE $hash $count $when FIELDS #$member; HPEXPIRE $hash $ms $when FIELDS #$member
      HEXPIREAT $hash $soonS FIELDS #$member; HPEXPIREAT $hash $soonMs FIELDS #$member
      HTTL $hash FIELDS #$member; HPTTL $hash FIELDS #$member
      HEXPIRETIME $hash FIELDS #$member; HPEXPIRETIME $hash FIELDS #$member
      2x HSETEX $hash ||FNX|FXX |KEEPTTL|PX,$ms|PXAT,$soonMs FIELDS 2 $member $value $member $value
      HGETEX $hash PERSIST|PX,$ms|PX,0 FIELDS #$member; HGETDEL $hash FIELDS #$member`,
  },
  list: {
    fill: `EVAL $rpushMany 1 $list $many $value`,
    commands: `
      2x LPUSH $list *$value; 2x RPUSH $list *$member; LPUSHX $list $member; RPUSHX $list $value
      LPOP $list |$many; RPOP $list |$count; LMPOP 2 $list $list $side COUNT $count; LTRIM $list $count $int
      LMOVE $list $list $side $side; RPOPLPUSH $list $list; LSET $list $int $value; LREM $list $int $member
      LINSERT $list BEFORE|AFTER $member $value; LINDEX $list $int; LLEN $list; LPOS $list $member
      LRANGE $list 0|$int -1|$int; BLPOP $list $list 0; BRPOP $list 0; BLMPOP 0 1 $list $side
      BLMOVE $list $list $side $side 0; BRPOPLPUSH $list $list 0
      LMOVEM $list $list $side $side COUNT|EXACTLY $count|$many OBO|BULK; BLMOVEM $list $list $side $side 0
      SORT $list ALPHA |STORE,$list; SORT_RO $list ALPHA LIMIT 0 $count`,
  },
  set: {
    fill: `EVAL $saddMany 1 $set $many $value`,
    commands: `
      3x SADD $set *$member; 2x SADD $set *$int; 2x SREM $set *$member|$int; SMOVE $set $set $member|$int
      2x SPOP $set |$count|$many; SRANDMEMBER $set $int; SCARD $set; SMEMBERS $set; SSCAN $set 0
      SISMEMBER $set $member; SMISMEMBER $set *$member; SINTERCARD 2 $set $set
      SDIFF $set $set; SINTER $set $set; SUNION $set $set
      SDIFFSTORE $set $set $set; SINTERSTORE $set $set $set; SUNIONSTORE $set $set $set`,
  },
  zset: {
    fill: `EVAL $zaddMany 1 $zset $many $value`,
    commands: `
      5x ZADD $zset $when *$score,$member; ZINCRBY $zset $score $member; 2x ZREM $zset *$member
      GEOADD $zset $count $count $member; ZPOPMIN $zset |$many; ZPOPMAX $zset |$count; ZMPOP 1 $zset MIN|MAX
      GEOPOS $zset *$member; GEOHASH $zset *$member; GEODIST $zset $member $member
      GEOSEARCH $zset FROMLONLAT 1 1 BYBOX 900 900 km; GEOSEARCHSTORE $zset $zset FROMLONLAT 1 1 BYRADIUS 20000 km
      GEORADIUS $zset 1 1 900|20000 km STORE|STOREDIST $zset; GEORADIUS_RO $zset 1 1 900 km
      GEORADIUSBYMEMBER $zset $member 9 km STOREDIST $zset; GEORADIUSBYMEMBER_RO $zset $member 9 km
      BZPOPMIN $zset 0; BZPOPMAX $zset $zset 0; BZMPOP 0 1 $zset MIN|MAX COUNT $count
      ZMOVE $zset $zset MIN|MAX|BYSCORE,$score,+inf |COUNT,$many; BZMOVE $zset $zset MIN|MAX 0
      ZMOVEMEMBER $zset $zset |NX|XX MEMBERS #$member
      2x ZREMRANGEBYRANK $zset $int $int; 2x ZREMRANGEBYSCORE $zset $score $score|+inf
      ZCARD $zset; ZCOUNT $zset $score +inf; ZSCORE $zset $member; ZMSCORE $zset *$member; ZSCAN $zset 0
      ZRANK $zset $member; ZREVRANK $zset $member; ZRANDMEMBER $zset $int; ZRANGESTORE $zset $zset $int $int
      ZRANGE $zset 0 -1 WITHSCORES; ZREVRANGE $zset $int $int
      ZRANGEBYSCORE $zset $score +inf; ZREVRANGEBYSCORE $zset $score -inf
      ZDIFF 2 $zset $zset; ZINTER 2 $zset $zset; ZUNION 2 $zset $set WITHSCORES; ZINTERCARD 2 $zset $zset
      ZDIFFSTORE $zset 2 $zset $zset; ZINTERSTORE $zset 2 $zset $zset; ZUNIONSTORE $zset 2 $zset $zset|$set
      ZADD lex *0,$member; ZLEXCOUNT lex [m2 +; ZRANGEBYLEX lex - (m5; ZREVRANGEBYLEX lex + [m3
      ZREMRANGEBYLEX lex [m1 [m3`,
  },
}

/** Part of every run. */
export const KEYSPACE = `
  3x DEL $key; UNLINK $key $key; 5x COPY $key $peer ||DB,$db |REPLACE; 2x COPY $key $peer REPLACE & DEL $same
  3x RENAME $key $peer; RENAMENX $key $peer; MOVE $key $db |REPLACE
  2x DUMP $key; 3x RESTORE $dumped 0|$ms $dump REPLACE
  EXPIRE $key $count $when; PEXPIRE $key $ms; EXPIREAT $key $soonS; PEXPIREAT $key $soonMs; PERSIST $key
  TTL $key; PTTL $key; EXPIRETIME $key; PEXPIRETIME $key; EXISTS $key $key; TOUCH $key; TYPE $key
  OBJECT ENCODING|FREQ|IDLETIME|REFCOUNT $key; MEMORY USAGE $key; KEYS *; SCAN 0; RANDOMKEY; DBSIZE
  SWAPDB $db $db; 2x CONFIG SET $limit; MULTI & XADD $stream IDMP p $member * f v & CONFIG SET $limit & EXEC`

export const OCCASIONAL = `
  FLUSHDB |ASYNC|SYNC; FLUSHALL |ASYNC|SYNC; SELECT $db & SET $string $value & SELECT 0
  SELECT $db & FLUSHDB & SELECT 0; DEBUG POPULATE $count|300
  WATCH $key & MULTI & DEL $key & EXEC; WATCH $key & UNWATCH; MULTI & DEL $key & DISCARD
  SCRIPT LOAD $call & EVALSHA $callSha 0 DEL $key & EVALSHA_RO $callSha 0 TYPE $key; EVAL_RO $call 0 TYPE $key
  2x FUNCTION LOAD REPLACE $library; FCALL put 1 $string; FCALL_RO version 0; FUNCTION DELETE lib; FUNCTION FLUSH
  FUNCTION DUMP; FUNCTION RESTORE $functions FLUSH|REPLACE; FUNCTION LIST WITHCODE
  MIGRATE 127.0.0.1 $port absent 0 1`

/** These change no data. They go to the crashing server alone, on a connection of their own. */
export const ADMINISTRATIVE = `
  5x SAVE; BGSAVE; BGREWRITEAOF; LASTSAVE; WAIT 0 0; WAITAOF 0 0 0; INFO everything; TIME; LOLWUT; ROLE; MONITOR
  XPREFIXGET $prefix |GROUP,g0; XFOLLOW STREAMS $stream 0 & XREADFOLLOWED & XUNFOLLOW STREAMS $same
  MULTI & SYNC & PSYNC ? -1 & SCRUB & VACUUM & DISCARD; REPLCONF capa eof; FAILOVER; SLOTMOVE STATUS
  RETENTION RESUME
  PING; ECHO a; HELLO 3; AUTH nobody x; RESET; QUIT; REPLICAOF NO ONE; SLAVEOF NO ONE; ASKING; READONLY; READWRITE
  SUBSCRIBE c & UNSUBSCRIBE; PSUBSCRIBE * & PUNSUBSCRIBE; SSUBSCRIBE c & SUNSUBSCRIBE; PUBLISH c m; SPUBLISH c m
  PUBSUB CHANNELS|HELP|NUMPAT|NUMSUB|SHARDCHANNELS|SHARDNUMSUB; XGROUP HELP; XINFO HELP; OBJECT HELP; MODULE HELP|LIST
  FUNCTION HELP|KILL|STATS; SCRIPT DEBUG,NO|EXISTS,$callSha|FLUSH|HELP|KILL; CONFIG GET,dir|HELP|RESETSTAT|REWRITE
  CLIENT CACHING,YES|GETNAME|GETREDIR|HELP|ID|INFO|KILL,ID,99999|LIST|NO-EVICT,ON|NO-TOUCH,ON|REPLY,ON
  CLIENT SETINFO,LIB-VER,1|SETNAME,n|TRACKING,ON|TRACKINGINFO|UNBLOCK,99999; CLIENT PAUSE 9 WRITE & CLIENT UNPAUSE
  COMMAND |COUNT|DOCS,get|GETKEYS,get,k|GETKEYSANDFLAGS,get,k|HELP|INFO,get|LIST; SLOWLOG GET|HELP|LEN|RESET
  ACL CAT|DELUSER,u|DRYRUN,default,ping|GENPASS|GETUSER,u|HELP|LIST|LOAD|LOG|SAVE|SETUSER,u|USERS|WHOAMI
  LATENCY DOCTOR|GRAPH,command|HELP|HISTOGRAM|HISTORY,command|LATEST|RESET; XTENANT HELP
  MEMORY DOCTOR|HELP|MALLOC-STATS|PURGE|STATS; 3x DEBUG DIGEST; SHUTDOWN ABORT; PFSELFTEST
  CLUSTER ADDSLOTS,1|ADDSLOTSRANGE,1,2|BUMPEPOCH|COUNT-FAILURE-REPORTS,n|COUNTKEYSINSLOT,1|DELSLOTS,1|SLOTS|SHARDS
  CLUSTER DELSLOTSRANGE,1,2|FAILOVER|FLUSHSLOTS|FORGET,n|GETKEYSINSLOT,1,1|HELP|INFO|KEYSLOT,k|LINKS|MYID|NODES
  CLUSTER MEET,127.0.0.1,$port|REPLICAS,n|REPLICATE,n|RESET|SAVECONFIG|SET-CONFIG-EPOCH,1|SETSLOT,1,STABLE|SLAVES,n
  CLUSTER EVIDENCE|MYSHARDID|RELAY,SHARD,c,m`

/** Arguments that are templates themselves. */
export const MACROS: Readonly<Record<string, string>> = {
  trim: 'MAXLEN,$many|MAXLEN,~,$many|MAXLEN,~,$count,LIMIT,$many|MINID,$id|MINID,~,$id|MAXLEN,0',
  firstDelivery: 'XREADGROUP,GROUP,g2,c0,COUNT,$count,STREAMS,$same,>|XCLAIM,$same,g2,c0,0,$id,FORCE',
  prefix: 'stream|stream0|stream0|stream1',
  policy: '|KEEPREF|DELREF|ACKED',
  delivery: 'ACKWAIT,$many|ACKWAIT,NONE|MAXDELIVER,2|BACKOFF,1,50|MAXPENDING,$many|ORDERBY,f|ORDERBY,f|ORDERBY,NONE',
  routing: 'FAIRBY,f|FAIRBY,f|FAIRBY,level|FAIRBY,NONE|PRIORITYBY,level|PRIORITYBY,NONE|$filter|FILTER,NONE',
  filter: 'FILTER,f,3,m1,m2,$member|FILTER,level,2,1,$count',
  fairness: 'RATE,$many,$ms|RATE,NONE|PAUSE,$idle|PAUSE,NONE|$tenantLimit|$tenantLimit',
  tenantLimit:
    'WEIGHT,$member,$count|WEIGHT,NONE|MAXPENDINGPER,$count|MAXPENDINGPER,NONE|RATEPER,$count,$ms|RATEPER,NONE',
  ownLimit: 'PAUSE,$idle|RATE,$count,$ms|RATE,NONE|MAXPENDING,$count|MAXPENDING,NONE|MAXBACKLOG,$many|WEIGHT,$count',
  when: '||||NX|XX|GT|LT',
  side: 'LEFT|RIGHT',
  group: 'g0|g0|g0|g1|g2',
  consumer: 'c0|c1|c2|c3',
  db: '0|0|1|15',
  idle: '0|0|5|100|3000',
  ms: '3|50|1000|60000',
  limit:
    'stream-node-max-entries,$count|stream-node-max-bytes,$many|stream-idmp-maxsize,$count|stream-idmp-duration,$count',
}

const repeated = (body: string): string => `local k = KEYS[1] for i = 1, ARGV[1] do ${body} end`
const MEMBER = `'m' .. i .. (i % 2 == 0 and '' or ARGV[2])`

export const SCRIPTS: Readonly<Record<string, string>> = {
  call: 'return redis.call(unpack(ARGV))',
  xaddMany: `${repeated(`redis.call('XADD', k, '*', 'f', ARGV[2])`)}
    return redis.call('XRANGE', k, '-', '+', 'COUNT', 9)`,
  xaddTenants: `${repeated(`redis.call('XADD', k, '*', 'f', 'm' .. i % ARGV[2], 'level', i % 3)`)}
    return redis.call('XRANGE', k, '-', '+', 'COUNT', 9)`,
  hsetMany: repeated(`redis.call('HSET', k, 'm' .. i, ARGV[2])`),
  rpushMany: repeated(`redis.call('RPUSH', k, ${MEMBER})`),
  saddMany: repeated(`redis.call('SADD', k, ${MEMBER})`),
  zaddMany: repeated(`redis.call('ZADD', k, i % 97, ${MEMBER})`),
  manyGroups: repeated(`
    redis.pcall('XGROUP', 'CREATE', k, 'g' .. i, 0)
    redis.call('XREADGROUP', 'GROUP', 'g' .. i, 'c0', 'COUNT', 2, 'STREAMS', k, '>')`),
  manyConsumers: repeated(`
    if i == 1 then redis.pcall('XGROUP', 'CREATE', k, 'g0', 0) end
    redis.call('XREADGROUP', 'GROUP', 'g0', 'c' .. i, 'COUNT', 1, 'STREAMS', k, '>')`),
}
