// A Kubernetes control plane from conda-forge, on loopback and with its own kubeconfig. It has no kubelet, so no
// container runs: this file registers the machines, provides the volumes and reports the status of the pods.

import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { request } from 'node:https'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { findOnPath } from '../../../src/cli/cluster/local-process.js'
import { startEtcd } from '../../cluster/harness.js'
import { reservePort } from '../../support/ports.js'
import { ROOT } from '../../support/sources.js'
import { tempDir } from '../../support/temp-dir.js'
import type { Teardown } from '../../support/temp-dir.js'
import { until } from '../../support/until.js'
import { WatchedProcess } from '../../support/watched-process.js'
import { makeCertificates } from '../../unit/net/tls/fixture.js'
import type { Manifest } from './release.js'

const PACKAGES = ['kubernetes-server=1.34', 'kubernetes-client=1.34', 'kubernetes-helm=4']
/** The controller of nodes is left out, since it would give up on machines that send no heartbeat. */
const CONTROLLERS = 'statefulset,job,disruption,garbagecollector,serviceaccount,persistentvolume-binder,pvc-protection'
const NAMESPACE = '/api/v1/namespaces/default'
const MACHINES = ['a', 'b', 'c']
const REPORT_MS = 500

const run = promisify(execFile)

export class ControlPlane {
  /** The names of pods that are not ready, and of Jobs that fail. */
  readonly failing = new Set<string>()
  /** The pods that have started, in order. A Job's pod has the name of its Job. */
  readonly starts: { name: string; atMs: number }[] = []
  readonly #t: Teardown
  readonly #dir: string
  readonly #token = randomUUID()
  #port = 0

  constructor(t: Teardown) {
    this.#t = t
    this.#dir = tempDir(t)
  }

  async start(): Promise<void> {
    const missing = ['micromamba', 'etcd', 'openssl'].filter(name => findOnPath(name) === undefined)
    if (missing.length > 0) throw new Error(`install ${missing.join(', ')} to run Kubernetes`)
    await run('micromamba', ['create', '-qy', '-p', join(this.#dir, 'programs'), '-c', 'conda-forge', ...PACKAGES])
    await this.#startApiServer()
    const client = '--kubeconfig=kubeconfig --bind-address=127.0.0.1 --secure-port=0 --leader-elect=false'
    await this.#spawn('kube-controller-manager', `${client} --controllers=${CONTROLLERS} --flex-volume-plugin-dir=flex`)
    await this.#spawn('kube-scheduler', client)
    for (const name of MACHINES) {
      await this.#call('POST', '/api/v1/nodes', {
        metadata: { name, labels: { 'kubernetes.io/hostname': name } },
        status: { capacity: { cpu: '8', memory: '32Gi', pods: '20' } },
      })
    }
    await this.#call('POST', '/apis/storage.k8s.io/v1/storageclasses', {
      metadata: { name: 'disk', annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' } },
      provisioner: 'test',
      allowVolumeExpansion: true,
    })
    await until('the controllers run', () => this.#call('GET', `${NAMESPACE}/serviceaccounts/default`))
    const stopping = new AbortController()
    const reporting = this.#reportUntil(stopping.signal)
    this.#t.teardown(() => {
      stopping.abort()
      return reporting
    })
  }

  /** Runs a script in the checkout. It inherits no variable that could point kubectl or helm at another cluster. */
  async shell(script: string): Promise<string> {
    const dir = this.#dir
    const env = { PATH: `${dir}/programs/bin:${process.env.PATH}`, HOME: dir, KUBECONFIG: `${dir}/kubeconfig` }
    return (await run('sh', ['-ec', script], { cwd: ROOT, env })).stdout.trim()
  }

  async list(resource: 'pods' | 'persistentvolumeclaims'): Promise<Manifest[]> {
    return (await this.#call('GET', `${NAMESPACE}/${resource}`)).items
  }

  /** Whether a drain could evict the pod, once its set's budget counts that many ready pods. Evicts nothing. */
  async mayEvict(name: string, readyPods: number): Promise<boolean> {
    const budget = `/apis/policy/v1/namespaces/default/poddisruptionbudgets/${name.replace(/-\d+$/, '')}`
    await until(`${readyPods} pods are ready`, async () => {
      const { metadata, status } = await this.#call('GET', budget)
      return status.observedGeneration === metadata.generation && status.currentHealthy === readyPods
    })
    try {
      const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } }
      await this.#call('POST', `${NAMESPACE}/pods/${name}/eviction?dryRun=All`, eviction)
      return true
    } catch (error) {
      if (String(error).includes('disruption budget')) return false
      throw error
    }
  }

  async #startApiServer(): Promise<void> {
    const { urls } = await startEtcd(this.#t)
    this.#port = await reservePort()
    const server = `https://127.0.0.1:${this.#port}`
    const kubeconfig = {
      clusters: [{ name: 'test', cluster: { server, 'certificate-authority': 'ca.crt' } }],
      users: [{ name: 'test', user: { token: this.#token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test', namespace: 'default' } }],
      'current-context': 'test',
    }
    makeCertificates(this.#dir)
    writeFileSync(join(this.#dir, 'kubeconfig'), JSON.stringify(kubeconfig), { mode: 0o600 })
    writeFileSync(join(this.#dir, 'tokens'), `${this.#token},test,test,system:masters\n`)
    await this.#spawn(
      'kube-apiserver',
      `--etcd-servers=${urls} --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --secure-port=${this.#port}
      --endpoint-reconciler-type=none --disable-admission-plugins=TaintNodesByCondition --anonymous-auth=false
      --tls-cert-file=server.crt --tls-private-key-file=server.key --token-auth-file=tokens
      --service-account-issuer=${server} --service-account-key-file=alice.crt
      --service-account-signing-key-file=alice.key`,
      /Serving securely/,
    )
    await until('the API server answers', () => this.#call('GET', NAMESPACE))
  }

  async #spawn(name: string, flags: string, ready = /"Starting/): Promise<void> {
    const command = [join(this.#dir, 'programs/bin', name), ...flags.split(/\s+/)]
    const program = new WatchedProcess(name, command, ready, { cwd: this.#dir })
    program.onCrash = status => console.error(`${name} exited with ${status}:\n${program.log}`)
    this.#t.teardown(() => program.kill())
    await program.start()
  }

  async #call(method: string, path: string, body?: object): Promise<Manifest> {
    const ca = readFileSync(join(this.#dir, 'ca.crt'))
    const headers = { authorization: `Bearer ${this.#token}`, 'content-type': 'application/json' }
    const sent = request({ host: '127.0.0.1', port: this.#port, method, path, ca, headers }).end(JSON.stringify(body))
    const [response] = await once(sent, 'response')
    const reply = (await json(response)) as Manifest
    if (response.statusCode >= 300) throw new Error(`${reply.reason}: ${reply.message}`)
    return reply
  }

  async #reportUntil(signal: AbortSignal): Promise<void> {
    for (; !signal.aborted; await sleep(REPORT_MS)) {
      for (const claim of await this.list('persistentvolumeclaims')) await this.#provide(claim).catch(ignoreRace)
      for (const pod of await this.list('pods')) await this.#report(pod).catch(ignoreRace)
    }
  }

  async #provide({ metadata: { name, namespace, uid }, spec }: Manifest): Promise<void> {
    const { volumeName, accessModes, storageClassName, resources } = spec
    if (volumeName !== undefined) return
    const source = { csi: { driver: 'test', volumeHandle: uid }, claimRef: { name, namespace, uid } }
    await this.#call('POST', '/api/v1/persistentvolumes', {
      metadata: { name: uid },
      spec: { ...source, accessModes, storageClassName, capacity: resources.requests },
    })
  }

  async #report({ metadata, spec, status }: Manifest): Promise<void> {
    const path = `${NAMESPACE}/pods/${metadata.name}`
    if (metadata.deletionGracePeriodSeconds > 0)
      return void (await this.#call('DELETE', `${path}?gracePeriodSeconds=0`))
    const job = metadata.labels['job-name']
    const name = job ?? metadata.name
    const works = !this.failing.has(name)
    const ready = works && job === undefined ? 'True' : 'False'
    const isReported = status.conditions?.some((each: Manifest) => each.type === 'Ready' && each.status === ready)
    if (spec.nodeName === undefined || isReported) return
    const phase = job === undefined ? 'Running' : works ? 'Succeeded' : 'Failed'
    const now = new Date()
    const conditions = [{ type: 'Ready', status: ready, lastTransitionTime: now }]
    await this.#call('PUT', `${path}/status`, { metadata, spec, status: { ...status, phase, conditions } })
    if (status.phase === 'Pending') this.starts.push({ name, atMs: now.getTime() })
  }
}

/** A controller may change an object after it was listed. The next round sees the change. */
function ignoreRace(error: Error): void {
  if (!/^(Conflict|NotFound|AlreadyExists):/.test(error.message)) throw error
}
