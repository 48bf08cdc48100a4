// The facts about a directory's device and the machine, from /proc and /sys. A fact that cannot be read is null.

import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { availableParallelism, cpus, release, totalmem } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { CgroupMemory } from '../../src/base/cgroup-memory.js'
import { deviceNumbers } from '../harness/device.js'
import { formatNumber } from '../harness/output.js'

export interface Disk {
  readonly name: string
  readonly model: string | null
  /** Of an NVMe controller: 'pcie', or a fabric such as 'tcp'. */
  readonly transport: string | null
  /** 'write back' or 'write through'. */
  readonly writeCache: string | null
}

export interface Host {
  readonly dir: string
  readonly device: string | null
  readonly fileSystem: string | null
  readonly mountOptions: string | null
  /** The disks below the device, through any partition, RAID or volume manager. */
  readonly disks: readonly Disk[]
  readonly processor: string | null
  /** The cores that the affinity mask allows. */
  readonly cores: number
  /** The cores' worth of CPU time that the cgroups allow; null without a quota. */
  readonly cpuQuota: number | null
  /** Within the limits of the cgroups, as is `availableBytes`. */
  readonly memoryBytes: number
  readonly availableBytes: number
  readonly machineMemoryBytes: number
  readonly kernel: string
}

/** The network volumes of AWS and Alibaba, Google and Azure, which appear as NVMe drives on PCIe. */
const NETWORK_MODELS = /Elastic Block Stor|nvme_card-pd|MSFT NVMe Accelerator/i
const EMULATED_MODELS = /QEMU|VMware|VBOX|Virtual/i

function orNull<T>(read: () => T): T | null {
  try {
    return read()
  } catch {
    return null
  }
}

const textAt = (path: string): string | null => orNull(() => readFileSync(path, 'utf8').trim() || null)
const unescaped = (field: string): string =>
  field.replace(/\\([0-7]{3})/g, (_, n) => String.fromCharCode(parseInt(n, 8)))

/** The mount with the longest path that contains `dir`. Of equal ones, the last covers the others. */
function mountOf(dir: string, root: string) {
  const mounts = (textAt(join(root, 'proc/self/mountinfo')) ?? '').split('\n').flatMap(line => {
    const [own, shared] = line.split(' - ').map(half => half.split(' ').map(unescaped))
    if (shared === undefined || !`${dir}/`.startsWith(own[4].replace(/\/?$/, '/'))) return []
    const options = [...new Set(`${own[5]},${shared[2]}`.split(','))].join(',')
    return [{ numbers: own[2], point: own[4], type: shared[0], source: shared[1], options }]
  })
  return mounts.sort((a, b) => a.point.length - b.point.length).at(-1)
}

function disksBelow(device: string): Disk[] {
  const path = realpathSync(device)
  if (existsSync(join(path, 'partition'))) return disksBelow(dirname(path))
  const members = orNull(() => readdirSync(join(path, 'slaves'))) ?? []
  if (members.length > 0) return members.flatMap(name => disksBelow(join(path, 'slaves', name)))
  const [model, writeCache] = ['device/model', 'queue/write_cache'].map(file => textAt(join(path, file)))
  // With multipath, `device` is the subsystem, which lists its controllers.
  const controllers = ['.', ...(orNull(() => readdirSync(join(path, 'device'))) ?? [])]
  const transport = controllers.map(name => textAt(join(path, 'device', name, 'transport'))).find(Boolean) ?? null
  return [{ name: basename(path), model, transport, writeCache }]
}

/** The numbers of the cores on which this process may run; none if they cannot be read. */
export function allowedCores(root = '/'): number[] {
  const list = /^Cpus_allowed_list:\s*(\S+)/m.exec(textAt(join(root, 'proc/self/status')) ?? '')?.[1]
  const online = textAt(join(root, 'sys/devices/system/cpu/online'))
  const expand = (ranges: string): number[] =>
    ranges.split(',').flatMap(range => {
      const [first, last = first] = range.split('-').map(Number)
      return Array.from({ length: last - first + 1 }, (_, i) => first + i)
    })
  if (list === undefined) return []
  const usable = new Set(expand(online ?? list))
  return expand(list).filter(core => usable.has(core))
}

/** The least quota of this process's cgroup and those above it. A container sees its own cgroup as the topmost. */
function cpuQuotaOf(root: string): number | null {
  const memberships = textAt(join(root, 'proc/self/cgroup')) ?? ''
  const v1 = /^\d+:(?:[^:]*,)?cpu(?:,[^:]*)?:(.*)$/m.exec(memberships)
  const names = ((v1 ?? /^0::(.*)$/m.exec(memberships))?.[1] ?? '/').split('/')
  const quotas = names.map((_, depth) => {
    const read = (file: string): string =>
      textAt(join(root, 'sys/fs/cgroup', v1 ? 'cpu' : '', ...names.slice(0, depth + 1), file)) ?? ''
    const [quota, period] = v1 ? [read('cpu.cfs_quota_us'), read('cpu.cfs_period_us')] : read('cpu.max').split(' ')
    return Number(quota) / Number(period)
  })
  const set = quotas.filter(quota => quota > 0)
  return set.length === 0 ? null : Math.min(...set)
}

function memoryOf(root: string): Pick<Host, 'memoryBytes' | 'availableBytes' | 'machineMemoryBytes'> {
  const read = (path: string): string => textAt(join(root, path)) ?? ''
  const [total, available] = ['MemTotal', 'MemAvailable'].map(
    field => 1024 * Number(new RegExp(`^${field}:\\s+(\\d+)`, 'm').exec(read('proc/meminfo'))?.[1]) || totalmem(),
  )
  const limits = new CgroupMemory(read).limits()
  return {
    memoryBytes: Math.min(total, ...limits.map(({ limitBytes }) => limitBytes)),
    availableBytes: Math.min(available, ...limits.map(({ limitBytes, usedBytes }) => limitBytes - usedBytes)),
    machineMemoryBytes: total,
  }
}

/** @param root where /proc and /sys are */
export function describeHost(directory: string, root = '/'): Host {
  const dir = realpathSync(directory)
  const mount = mountOf(dir, root)
  const disksOf = (numbers: string): Disk[] => disksBelow(join(root, 'sys/dev/block', numbers))
  // Btrfs has device numbers of its own, and only its source names a disk.
  const disks =
    orNull(() => disksOf(mount!.numbers)) ??
    orNull(() => disksOf(deviceNumbers(statSync(join(root, mount!.source), { bigint: true }).rdev)))
  const model = cpus()[0]?.model
  return {
    dir,
    device: mount?.source ?? null,
    fileSystem: mount?.type ?? null,
    mountOptions: mount?.options ?? null,
    disks: [...new Map(disks?.map(disk => [disk.name, disk])).values()],
    processor: model && model !== 'unknown' ? model : null,
    cores: allowedCores(root).length || availableParallelism(),
    cpuQuota: cpuQuotaOf(root),
    ...memoryOf(root),
    kernel: release(),
  }
}

/** Undefined for a local NVMe drive. */
function otherKindOf({ name, model, transport }: Disk): string | undefined {
  if (!name.startsWith('nvme')) return name
  if (transport !== null && transport !== 'pcie') return `${name} (NVMe over ${transport})`
  if (NETWORK_MODELS.test(model ?? '')) return `${name} (network storage: ${model})`
  return EMULATED_MODELS.test(model ?? '') ? `${name} (a virtual disk: ${model})` : undefined
}

/** Undefined if all of the directory's disks are local NVMe drives. */
export function deviceWarning({ dir, fileSystem, disks }: Host): string | undefined {
  if (fileSystem === 'tmpfs' || fileSystem === 'ramfs') return `${dir} is in memory, and not on NVMe.`
  if (disks.length === 0) return `The disk of ${dir} could not be found, so the directory may not be on NVMe.`
  const others = disks.flatMap(disk => otherKindOf(disk) ?? [])
  return others.length === 0 ? undefined : `${dir} is on ${others.join(', ')}, and not on a local NVMe drive.`
}

export function coresOf({ cores, cpuQuota }: Host): string {
  const quota = cpuQuota !== null && cpuQuota < cores ? ` with a quota of ${formatNumber(cpuQuota)}` : ''
  return `${cores} ${cores === 1 ? 'core' : 'cores'}${quota}`
}

export const gib = (bytes: number): string => `${(bytes / 2 ** 30).toFixed(1)} GiB`

export function hostRows(host: Host): [fact: string, value: string][] {
  const perDisk = (fact: 'model' | 'writeCache'): string | null =>
    host.disks.map(disk => `${disk.name}: ${disk[fact] ?? 'could not be read'}`).join('; ') || null
  const facts = {
    Directory: host.dir,
    Device: host.device,
    'Disk model': perDisk('model'),
    'Write cache': perDisk('writeCache'),
    'File system': host.fileSystem,
    'Mount options': host.mountOptions,
    Processor: host.processor,
    'Usable cores': coresOf(host),
    'Usable memory':
      gib(host.memoryBytes) +
      (host.memoryBytes < host.machineMemoryBytes ? ` (a cgroup's limit, of ${gib(host.machineMemoryBytes)})` : ''),
    Kernel: `Linux ${host.kernel}`,
  }
  return Object.entries(facts).map(([fact, value]) => [fact, value ?? 'could not be read'])
}
