// The jobs of the demo's queues.

const JOB_NAMES = { invoices: ['send-invoice', 'send-reminder'], webhooks: ['order.paid', 'order.shipped'] }

export type SampleQueue = keyof typeof JOB_NAMES

const TENANTS = ['acme', 'globex', 'initech', 'acme-eu', 'acme', 'umbrella', 'globex']

export interface SampleJob {
  readonly id: string
  readonly name: string
  readonly tenant: string
  readonly data: { readonly order: number; readonly cents: number; readonly orderedAt: Date }
}

export function sampleJob(queue: SampleQueue, order: number, nowMs: number): SampleJob {
  return {
    id: `${queue.slice(0, -1)}-${order}`,
    name: JOB_NAMES[queue][Number(order % 5 === 0)],
    tenant: TENANTS[order % TENANTS.length],
    data: { order, cents: 500 + ((order * 7919) % 20_000), orderedAt: new Date(nowMs) },
  }
}
