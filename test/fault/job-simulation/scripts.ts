// Scenarios that force each rare event of a Worker once: one mild round of quick jobs, with a chosen fault.

import type { Topology } from './deployment.js'
import type { Strike } from './network-faults.js'

export interface Script extends Strike {
  readonly topology: Topology
  readonly call: 'add' | 'addMany'
  readonly jobs: number
  readonly hasBatches?: boolean
  readonly cancels?: boolean
  /** The events that the scenario must reach. */
  readonly reaches: readonly string[]
}

function script(fault: string, trigger: RegExp, { reaches = [], ...rest }: Partial<Script> = {}): Script {
  return { fault, trigger, topology: 'single', call: 'add', jobs: 12, reaches: [fault, ...reaches], ...rest }
}

export const WORKER_SCRIPTS: Record<string, Script> = {
  'resent add': script('lost replies', /^XADD/, { reaches: ['resent add'] }),
  'lost read': script('lost replies', /^XREAD/, { skips: 1, jobs: 60, reaches: ['unstarted return', 'rate check'] }),
  'late requests': script('late requests', /^XM?NACK/, { jobs: 60 }),
  'silent read': script('half-open connection', /^XREAD/, { skips: 1, jobs: 60 }),
  'refused acknowledgements': script('refused acknowledgements', /^XM?ACK/, { ms: 20_000 }),
  'full disk': script('full disk', /^XM?ACK/, { jobs: 60 }),
  'sorted batches': script('reset', /^XM?ACK/, { jobs: 100, hasBatches: true }),
  cancellation: script('outage', /^XCANCEL/, { cancels: true, reaches: ['cancellation'] }),
  'frozen server': script('frozen server', /^XM?ACK/, { call: 'addMany' }),
  'blocked event loop': script('blocked event loop', /^XADD/),
  stop: script('stop', /^XADD/),
  'failover under Sentinel': script('failover after a hang', /^XM?ACK/, { topology: 'sentinel' }),
  'failover in a cluster': script('failover after a crash', /^XM?ACK/, { topology: 'cluster' }),
}
