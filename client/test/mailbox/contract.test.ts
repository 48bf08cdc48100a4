// One contract for the memory backend and each layout on each server. The cases do not know what they run on.

import t from 'tap'
import type { Test } from 'tap'
import { onEachDeployment } from '../../../test/support/deployments.js'
import type { DeploymentName } from '../../../test/support/deployments.js'
import { sized } from '../../../test/support/seeded.js'
import { appendCases } from './contract/append-cases.js'
import type { Backend, Layout } from './contract/harness.js'
import { memoryBackend, serverBackend } from './contract/harness.js'
import { removalCases } from './contract/removal-cases.js'
import { safetyCases } from './contract/safety-cases.js'
import { scanCases } from './contract/scan-cases.js'
import { registryCases, watermarkCases } from './contract/watermark-cases.js'

const CASES_MIN = 80
/** model.test.ts and retention.test.ts run the other layouts on Millrace. */
const SHORT_RUN: Partial<Record<DeploymentName, Layout[]>> = {
  millrace: ['commands'],
  redis8: ['streams'],
  valkey: ['scripts'],
}
const cases = [...appendCases, ...scanCases, ...watermarkCases, ...registryCases, ...safetyCases, ...removalCases]

t.test('the contract has its cases, each named once', async t => {
  t.ok(cases.length >= CASES_MIN, `${cases.length} cases`)
  t.equal(new Set(cases.map(({ name }) => name)).size, cases.length)
})

async function contract(t: Test, backend: Backend): Promise<void> {
  await t.test(backend.name, async t => {
    for (const { name, run, retentionDays } of cases) {
      await t.test(name, async t => run(t, await backend.world({ retentionDays })))
    }
  })
}

await contract(t, memoryBackend())
await onEachDeployment(t, 'the contract', async (t, deployment) => {
  const client = await deployment.connect()
  const durability = deployment.name.startsWith('millrace') ? undefined : 'trusted'
  const all: Layout[] = durability === undefined ? ['scripts', 'streams', 'commands'] : ['scripts', 'streams']
  for (const layout of sized(SHORT_RUN[deployment.name] ?? all, all)) {
    await contract(t, serverBackend(layout === 'scripts' ? 'day buckets' : layout, client, layout, durability))
  }
})
