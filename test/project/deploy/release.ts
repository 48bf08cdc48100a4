// Renders the chart with helm, and does the kubelet's part for its pods: variables, mounts, DNS names and probes.

import { execFileSync } from 'node:child_process'
import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseAllDocuments } from 'yaml'
import { until } from '../../cluster/harness.js'
import { ROOT } from '../../support/sources.js'
import { tempDir } from '../../support/temp-dir.js'
import type { Teardown } from '../../support/temp-dir.js'
import type { WatchedProcess } from '../../support/watched-process.js'
import { runContainer, startContainer } from './container.js'
import type { ContainerSpec } from './container.js'

/** As parsed from YAML. */
export type Manifest = Record<string, any>
type Hook = 'post-install' | 'pre-upgrade' | 'post-upgrade'
type Secrets = Readonly<Record<string, Readonly<Record<string, string>>>>

export interface Pod {
  readonly name: string
  readonly dnsName: string
  readonly set: Manifest
}

const CHART = join(ROOT, 'deploy/helm/millrace')
const NAMESPACE = 'queues'
const RESOLVER = join(ROOT, 'test/project/deploy/cluster-dns.cjs')

/** @throws with helm's message */
export function helm(command: readonly string[], values: object): string {
  const args = [...command, CHART, '--namespace', NAMESPACE, '--values', '-']
  return execFileSync('helm', args, { input: JSON.stringify(values), encoding: 'utf8', stdio: 'pipe' })
}

function rendered(values: object, flags: readonly string[] = []): Manifest[] {
  return parseAllDocuments(helm(['template', 'jobs', ...flags], values)).map(document => document.toJS())
}

export class Release {
  readonly pods: readonly Pod[]
  /** By DNS name. */
  readonly addresses: Record<string, string> = {}
  /** While it is set, names keep their earlier addresses, as in a cache. */
  isDnsStale = false
  readonly #t: Teardown
  readonly #dir: string
  readonly #manifests: readonly Manifest[]
  readonly #secrets: Secrets
  readonly #values: object

  constructor(t: Teardown, values: object, secrets: Secrets) {
    this.#t = t
    this.#dir = tempDir(t)
    this.#secrets = secrets
    this.#values = values
    this.#manifests = rendered(values)
    this.pods = this.all('StatefulSet').flatMap(set =>
      Array.from({ length: set.spec.replicas }, (_, i) => {
        const name = `${set.metadata.name}-${i}`
        return { name, dnsName: `${name}.${set.spec.serviceName}.${NAMESPACE}.svc.cluster.local`, set }
      }),
    )
    this.#publishAddresses()
  }

  all(kind: string): Manifest[] {
    return this.#manifests.filter(manifest => manifest.kind === kind)
  }

  named(kind: string, name: string): Manifest {
    return this.all(kind).find(({ metadata }) => metadata.name === name)!
  }

  /** Where the pod's volume is mounted. */
  volumeOf({ name, set }: Pod): string {
    const { volumeClaimTemplates, template } = set.spec
    const mounts: Manifest[] = template.spec.containers[0].volumeMounts
    return join(this.#dir, name, mounts.find(mount => mount.name === volumeClaimTemplates[0].metadata.name)!.mountPath)
  }

  /** @param address on loopback */
  start(pod: Pod, address: string): Promise<WatchedProcess> {
    this.addresses[pod.dnsName] = address
    if (!this.isDnsStale) this.#publishAddresses()
    return startContainer(this.#t, { ...this.#containerOf(pod.name, pod.set.spec.template.spec, address), address })
  }

  /** Until all its probes succeed. */
  async ready({ dnsName, set }: Pod): Promise<void> {
    const [container] = set.spec.template.spec.containers
    for (const probe of ['startupProbe', 'livenessProbe', 'readinessProbe']) {
      const { path, port } = container[probe].httpGet
      const { containerPort } = container.ports.find(({ name }: Manifest) => name === port)
      const url = `http://${this.addresses[dnsName]}:${containerPort}${path}`
      await until(`${url} succeeds`, async () => (await fetch(url)).ok)
    }
  }

  /** The job that helm runs at that point, if any. */
  hook(name: Hook): Manifest | undefined {
    const manifests = name === 'post-install' ? this.#manifests : rendered(this.#values, ['--is-upgrade'])
    return manifests.find(({ metadata }) => metadata.annotations?.['helm.sh/hook']?.split(',').includes(name))
  }

  /** @param flags override those of the job */
  runHook(name: Hook, ...flags: string[]): ReturnType<typeof runContainer> {
    const container = this.#containerOf('job', this.hook(name)!.spec.template.spec)
    return runContainer({ ...container, args: [...container.args, ...flags] })
  }

  /** As `kubectl exec`. */
  exec({ name, set }: Pod, command: readonly string[]): ReturnType<typeof runContainer> {
    return runContainer({
      ...this.#containerOf(name, set.spec.template.spec),
      files: {},
      entrypoint: command,
      args: [],
    })
  }

  #publishAddresses(): void {
    writeFileSync(join(this.#dir, 'next.json'), JSON.stringify(this.addresses))
    renameSync(join(this.#dir, 'next.json'), join(this.#dir, 'addresses.json'))
  }

  #containerOf(podName: string, { containers: [container], volumes }: Manifest, address = ''): ContainerSpec {
    const fields: Record<string, string> = { 'metadata.name': podName, 'status.podIP': address }
    const env: Record<string, string> = {
      NODE_OPTIONS: `--require "${RESOLVER}"`,
      POD_ADDRESSES: join(this.#dir, 'addresses.json'),
    }
    for (const { name, value, valueFrom: { secretKeyRef, fieldRef } = {} as Manifest } of container.env) {
      if (fieldRef !== undefined) env[name] = fields[fieldRef.fieldPath]
      else env[name] = value ?? this.#secrets[secretKeyRef.name][secretKeyRef.key]
    }
    const files: Record<string, string> = {}
    for (const { name, mountPath } of container.volumeMounts) {
      const { configMap, secret } = volumes.find((volume: Manifest) => volume.name === name) ?? {}
      const contents = configMap
        ? this.named('ConfigMap', configMap.name).data
        : secret
          ? this.#secrets[secret.secretName]
          : {}
      for (const key in contents) files[join(mountPath, key)] = contents[key]
    }
    const args = container.args.map((arg: string) => arg.replace(/\$\((\w+)\)/g, (_, name) => env[name]))
    return { root: join(this.#dir, podName), entrypoint: container.command, args, env, files }
  }
}
