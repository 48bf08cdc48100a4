// Generators for BITFIELD, HyperLogLog and GEO, and for the commands and options that only Redis 8 has.

import type { Argument, Generator, Kind } from './generator.js'

/** A kind from a template: `a|b` picks one, commas separate words, and `$name` comes from VALUES. */
function kind(weight: number, template: string, sound = false): Kind {
  return { weight, sound, make: g => expand(g, template) }
}

function expand(g: Generator, template: string): Argument[] {
  const words = template.split(' ').flatMap(choices => g.rng.pick(choices.split('|')).split(','))
  return words.flatMap(word => {
    if (word[0] !== '$') return word === '' ? [] : [word]
    const value = VALUES[word.slice(1)]
    return typeof value === 'string' ? expand(g, value) : value(g)
  })
}

const VALUES: Readonly<Record<string, string | ((g: Generator) => Argument[])>> = {
  string: 'v1|v2|b1|b1|b2|l1',
  type: g => [g.rng.pick(['i', 'u']) + g.rng.pick([1, 8, 63, 64, g.rng.below(66), g.rng.below(66)])],
  offset: g => [g.rng.chance(0.3) ? `#${g.rng.below(20)}` : g.rng.below(900)],
  integer: '0|1|-1|100|-129|70000|4611686018427387904|-4611686018427387904',
  operation: '||OVERFLOW,WRAP|OVERFLOW,SAT|OVERFLOW,FAIL GET,$type,$offset|$write|$write',
  write: 'SET|INCRBY $type $offset $integer',
  hll: 'p1|p1|p1|p2|p2|p3|v1|l1',
  elements: g => Array.from({ length: g.rng.pick([0, 1, 3, 40, 900]) }, () => g.rng.bytes(g.rng.below(20))),
  geo: 'geo1|geo1|geo1|geo1|geo2|missing|l1',
  position: g => {
    const scale = g.rng.pick([1e4, 1e4, 1e6])
    return [g.rng.between(-1_800_000, 1_800_000) / scale, g.rng.between(-850_000, 850_000) / scale]
  },
  place: g => [`m${g.rng.below(12)}`],
  size: '0|70|300|2000|7000|50000',
  unit: 'km|KM|mi|m|ft',
  area: 'FROMMEMBER,$place|FROMLONLAT,$position BYRADIUS,$size|BYBOX,$size,$size $unit',
  order: '|ASC|DESC ||COUNT,3|COUNT,2,ANY',
  with: '|WITHDIST |WITHHASH |WITHCOORD',
  value: 'a|a|b|12',
  compare: 'IFEQ,$value|IFNE,$value|IFDEQ,$digest|IFDNE,$digest',
  digest: 'e6c632b61e964e1f|E6C632B61E964E1F|0000000000000000',
  expiry: '|EX,100000|PX,200000000|EXAT,9999999999|PXAT,9999999999999',
  hash: 'e1|e1|e1|e2|l1',
  field: 'f1|f2|f3|f4',
  fields: 'FIELDS 1,$field|2,$field,$field|3,$field,$field,$field',
  stray: '||||||||||||||||NX|x|EX|FIELDS|FIELDS,1,f1|PERSIST|FNX|EX,-1',
}

export const extraKinds: readonly Kind[] = [
  kind(5, 'BITFIELD $string $operation |$operation |$operation', true),
  kind(1, 'BITFIELD_RO $string GET $type $offset ||$operation'),
  kind(5, 'PFADD $hll $elements'),
  kind(4, 'PFCOUNT|PFMERGE $hll |$hll |$hll'),
  kind(3, 'GET p1|p2|p3|b1|b2'),
  kind(4, 'GEOADD geo1 $position $place $position $place $position $place', true),
  kind(2, 'GEOPOS|GEOHASH $geo $place |$place'),
  kind(1, 'GEODIST $geo $place $place |$unit'),
  kind(4, 'GEOSEARCH $geo $area $order $with'),
  kind(1, 'GEOSEARCHSTORE geo2 $geo $area $order'),
  kind(2, 'GEORADIUS|GEORADIUS_RO $geo $position $size $unit $order $with|$with|STORE,geo2'),
  kind(2, 'GEORADIUSBYMEMBER|GEORADIUSBYMEMBER_RO $geo $place $size $unit $order $with|$with|STOREDIST,geo3'),
]

/** Commands with times are not spoilt at random, which could make a key expire between the two servers' replies. */
export const redis8Kinds: readonly Kind[] = [
  kind(4, 'SET $string $value $compare |GET $expiry|KEEPTTL $stray', true),
  kind(2, 'DELEX $string |$compare|$compare'),
  kind(2, 'DIGEST|PTTL $string|$hll'),
  kind(2, 'MSETEX 2|2|2|2|1|3|0 $string $value $string $value ||NX|XX $expiry|KEEPTTL $stray', true),
  kind(
    5,
    'HSETEX $hash $stray ||FNX|FXX $expiry|$expiry|KEEPTTL|EX,0 FIELDS 2 $field $value $field $value $stray',
    true,
  ),
  kind(3, 'HGETEX $hash $stray $expiry|$expiry|PERSIST|PXAT,1 $fields $stray', true),
  kind(2, 'HEXPIREAT $hash 1|9999999998|9999999999 |NX|XX|GT|LT $fields $stray', true),
  kind(4, 'HGETDEL|HPERSIST|HTTL|HPTTL $hash $fields'),
  kind(1, 'HGETALL $hash'),
  kind(2, 'BITOP DIFF|DIFF1|ANDOR|ONE b2 $string |$string |$string'),
  kind(1, 'ZUNION|ZINTER 2 z1 z2|t1 |WEIGHTS,2,0.5 AGGREGATE COUNT WITHSCORES'),
  kind(1, 'ZRANK|ZREVRANK z1 $place WITHSCORE'),
]
