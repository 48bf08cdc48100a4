// One queue for each way in which time alone wakes a reader, for tests of a change of roles.

const QUEUES = [
  { name: 'backoff', policy: 'BACKOFF # #', start: 'XNACK $ g FAIL IDS 1 1-0' },
  { name: 'ackwait', policy: 'ACKWAIT #' },
  { name: 'schedule', start: 'XSCHEDULE $ IN # f v' },
  { name: 'claim', claim: ' CLAIM #' },
]

/** Inline commands: after `setup`, `read` blocks until `ms` have passed. All keys are in the slot of `tag`. */
export function timedQueues(tag: string, ms: number): { key: string; setup: string[]; read: string }[] {
  return QUEUES.map(({ name, policy, start, claim = '' }) => {
    const key = `{${tag}}${name}`
    const fill = (line: string): string => line.replaceAll('$', key).replaceAll('#', String(ms))
    const create = ['XADD $ 1-0 f v', 'XGROUP CREATE $ g 0', policy && `XCFGSET $ GROUP g ${policy}`]
    const setup = [...create, 'XREADGROUP GROUP g first STREAMS $ >', start].filter(line => line !== undefined)
    return { key, setup: setup.map(fill), read: fill(`XREADGROUP GROUP g next BLOCK 0${claim} STREAMS $ >`) }
  })
}
