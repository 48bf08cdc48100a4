// Brings replies of Redis 7.0 up to date before a comparison; corrections.test.ts pins the exact current ones.

const REWORDED: readonly (readonly [RegExp, string])[] = [
  [
    /this user has no permissions to access one of the (key|channel)s used as arguments/g,
    'No permissions to access a $1',
  ],
  [/(\$\d+\r\n)?([Tt]his user|User \S+) has no permissions/g, 'User has no permissions'],
  [/The user executing the script can't run this command or subcommand/g, 'ACL failure in script: command'],
  [/(ACL failure in script:) User has no permissions to run the '\S+'/g, '$1'],
  [
    /The user executing the script can't [^\r]*?(key|channel)s? mentioned in the command( arguments)?/g,
    'ACL failure in script: No permissions to access a $1',
  ],
  [/\$\d+\r\n(ERR ACL failure in script)/g, '$1'],
  [/HELLO AUTH </g, 'HELLO <proto> AUTH <'],
  [/, with args beginning with: \r/g, '\r'],
  [/Unbalanced \S+ list of streams[^\r]*/g, 'Unbalanced list of streams'],
  [/(Use 'Ag\$lshzxeKEtmdn)ocaSTIV/g, '$1'],
  [/timeout is out of range/g, 'timeout is negative'],
]

/** Gives the errors that Redis reworded after 7.0 one text for both versions. */
export function commonWording(reply: string): string {
  return REWORDED.reduce((text, [pattern, replacement]) => text.replaceAll(pattern, replacement), reply)
}

/** As commonWording(), for what a blocked XREADGROUP gets when its stream or group disappears. */
export function commonWakeUp(reply: string): string {
  return commonWording(reply).replaceAll(/-(UNBLOCKED the stream key|NOGROUP|WRONGTYPE) [^\r]*/g, '-<gone>')
}
