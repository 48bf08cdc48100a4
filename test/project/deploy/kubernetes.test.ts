// The chart and the manual's commands on a Kubernetes control plane. `npm run test:long -- kubernetes` runs this file.

import t from 'tap'
import type { Test } from 'tap'
import { textOf } from '../../support/sources.js'
import { until } from '../../support/until.js'
import { ControlPlane } from './control-plane.js'

const skip = !process.env.RUN_KUBERNETES && 'RUN_KUBERNETES is not set'
const UPGRADE = 'helm upgrade jobs deploy/helm/millrace --reuse-values'
const DNS_CACHE_MS = 30_000

/** The manual's first block of commands that has these words. */
function commands(words: string): string {
  const blocks = textOf('docs/operations/containers.md').match(/(?<=```sh\n)[^`]+(?=\n```)/g)!
  return blocks.find(block => block.includes(words))!
}

async function singleNode(t: Test, plane: ControlPlane): Promise<void> {
  const pod = 'jobs-millrace-0'
  await plane.shell(commands('helm install'))
  t.ok(await plane.mayEvict(pod, 1), 'a ready node can be evicted')
  plane.failing.add(pod)
  t.ok(await plane.mayEvict(pod, 0), 'so can one with a full disk')
  await plane.shell(`kubectl patch pdb jobs-millrace -p '{"spec":{"unhealthyPodEvictionPolicy":null}}'`)
  t.notOk(await plane.mayEvict(pod, 0), 'which the default policy would refuse')
  await plane.shell(`${UPGRADE} --set podDisruptionBudget.maxUnavailable=0`)
  t.notOk(await plane.mayEvict(pod, 0), 'a budget of 0 still blocks drains')
  plane.failing.clear()

  await t.rejects(plane.shell(`${UPGRADE} --set persistence.size=200Gi`), /updates to statefulset spec/)
  await plane.shell(commands('--cascade=orphan'))
  await plane.shell('kubectl rollout status statefulset/jobs-millrace --timeout=3m')
  t.equal(await plane.shell('kubectl get pvc,statefulset -o jsonpath={..requests.storage}'), '200Gi 200Gi')
  t.equal(plane.starts.length, 1, 'the claim has grown without a restart')

  await plane.shell(commands('helm uninstall').replace(/^etcdctl .*/m, 'kubectl delete secret login'))
  t.same([await plane.list('pods'), await plane.list('persistentvolumeclaims')], [[], []])
}

async function cluster(t: Test, plane: ControlPlane): Promise<void> {
  const shards = [0, 1].map(shard => [0, 1, 2].map(pod => `jobs-millrace-${shard}-${pod}`))
  const [[first, second], [other]] = shards
  await plane.shell(`${commands('helm install')} ${commands('cluster.enabled=true')}`)
  t.ok(plane.starts.some(({ name }) => name === 'jobs-millrace-create'))
  for (const shard of shards) {
    t.ok(await plane.mayEvict(shard[0], 3))
    const pods = (await plane.list('pods')).filter(({ metadata }) => shard.includes(metadata.name))
    t.equal(new Set(pods.map(({ spec }) => spec.nodeName)).size, 3, 'each pod of a shard has its own machine')
  }

  plane.failing.add(first)
  t.ok(await plane.mayEvict(first, 2), 'the one pod that is not ready can be evicted')
  t.notOk(await plane.mayEvict(second, 2), 'but no other of its shard')
  t.ok(await plane.mayEvict(other, 3), 'the other shard has its own budget')
  plane.failing.add(second).add('jobs-millrace-check')
  t.notOk(await plane.mayEvict(first, 1), 'a shard with two pods down is left to recover')
  await t.rejects(plane.shell(commands('password-changed')), /pre-upgrade hooks failed/)
  t.equal(await plane.shell('kubectl get statefulset -o jsonpath={..metadata.generation}'), '1 1', 'nothing changed')

  plane.failing.clear()
  plane.starts.length = 0
  await plane.shell(commands('password-changed'))
  t.equal(plane.starts[0].name, 'jobs-millrace-check')
  for (const shard of shards) {
    await until('the update ends', () => shard.every(pod => plane.starts.some(({ name }) => name === pod)))
    const starts = plane.starts.filter(({ name }) => shard.includes(name))
    t.same(
      starts.map(({ name }) => name),
      shard.toReversed(),
    )
    for (const i of [1, 2]) t.ok(starts[i].atMs - starts[i - 1].atMs > DNS_CACHE_MS, 'the update pauses after each pod')
  }
}

t.test('the chart on Kubernetes, under the restricted pod policy', { skip }, async t => {
  const plane = new ControlPlane(t)
  await plane.start()
  await plane.shell('kubectl label namespace default pod-security.kubernetes.io/enforce=restricted')
  await t.rejects(plane.shell('kubectl run plain --image=none'), /violates PodSecurity/)
  await t.test('a single node can be evicted, grown and removed', t => singleNode(t, plane))
  await t.test('a cluster is spread over machines, and loses one pod of a shard at a time', t => cluster(t, plane))
})
