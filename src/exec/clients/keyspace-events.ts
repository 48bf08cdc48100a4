// Keyspace and subkey notifications: publishes the events of commands on the channels that notify-keyspace-events
// selects.

import { fitsInHeap } from '../../base/working-memory.js'
import type { PubSub } from './pubsub.js'
import { TEXT_BYTES_MAX } from '../request-size.js'

export type Notifier = (kind: string, event: string, key: string, database: number, subkeys?: readonly string[]) => void

/** The length, colon and comma around a subkey in a message. */
const SUBKEY_FRAME_BYTES = 12
/** Heap bytes that a subkey takes while a message is built, without its characters. */
const SUBKEY_HEAP_BYTES = 80

/** @param letters the value of notify-keyspace-events, 'A' written out; undefined when nothing is to be published */
export function keyspaceNotifier(letters: string, pubsub: PubSub): Notifier | undefined {
  const byKey = letters.includes('K')
  const byEvent = letters.includes('E')
  const bySubkey = /[STIV]/.test(letters)
  if (!byKey && !byEvent && !bySubkey) return undefined
  return (kind, event, key, database, subkeys) => {
    if (!pubsub.anybody || !letters.includes(kind)) return
    if (byKey) pubsub.publish(`__keyspace@${database}__:${key}`, Buffer.from(event, 'latin1'))
    if (byEvent) pubsub.publish(`__keyevent@${database}__:${event}`, Buffer.from(key, 'latin1'))
    if (!bySubkey || subkeys === undefined || !fitsInMessage(key, subkeys)) return
    const publish = (type: string, name: string, message: string): void =>
      void pubsub.publish(`__subkey${type}@${database}__:${name}`, Buffer.from(message, 'latin1'))
    const list = subkeys.map(subkey => `${subkey.length}:${subkey}`).join(',')
    if (letters.includes('S')) publish('space', key, `${event}|${list}`)
    if (letters.includes('T')) publish('event', event, `${key.length}:${key}|${list}`)
    // A line feed in the key would make the name of the channel ambiguous.
    if (letters.includes('I') && !key.includes('\n')) {
      for (const subkey of subkeys) publish('spaceitem', `${key}\n${subkey}`, event)
    }
    if (letters.includes('V')) publish('spaceevent', `${event}|${key}`, list)
  }
}

/** The change has been made, so a message that cannot be built is left out instead of failing the command. */
function fitsInMessage(key: string, subkeys: readonly string[]): boolean {
  const bytes = subkeys.reduce((sum, subkey) => sum + subkey.length + SUBKEY_FRAME_BYTES, key.length)
  return bytes <= TEXT_BYTES_MAX && fitsInHeap(3 * bytes + subkeys.length * SUBKEY_HEAP_BYTES)
}
