// The facts about a directory's device and the machine, from /proc and /sys. A fact that cannot be read is null.

import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { cpus, release, totalmem } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { deviceNumbers } from '../harness/device.js'

export interface Disk {
  readonly name: string
  readonly model: string | null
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
  readonly memoryBytes: number
  readonly kernel: string
}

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
  return [{ name: basename(path), model, writeCache }]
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
    processor: model && model !== 'unknown' ? `${cpus().length} x ${model}` : null,
    memoryBytes: totalmem(),
    kernel: release(),
  }
}

/** Undefined if all of the directory's disks are NVMe. */
export function deviceWarning({ dir, fileSystem, disks }: Host): string | undefined {
  if (fileSystem === 'tmpfs' || fileSystem === 'ramfs') return `${dir} is in memory, and not on NVMe.`
  if (disks.length === 0) return `The disk of ${dir} could not be found, so the directory may not be on NVMe.`
  const others = disks.filter(({ name }) => !name.startsWith('nvme')).map(({ name }) => name)
  return others.length === 0 ? undefined : `${dir} is on ${others.join(', ')}, and not on NVMe.`
}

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
    Memory: `${(host.memoryBytes / 2 ** 30).toFixed(1)} GiB`,
    Kernel: `Linux ${host.kernel}`,
  }
  return Object.entries(facts).map(([fact, value]) => [fact, value ?? 'could not be read'])
}
