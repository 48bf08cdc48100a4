import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import fs, { mkdirSync, readdirSync, readFileSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { findProgram } from '../../../bench/harness/programs.js'
import { CASES } from '../../../bench/nvme/cases.js'
import { describeHost, deviceWarning, hostRows } from '../../../bench/nvme/host.js'
import { measureLimits } from '../../../bench/nvme/limits.js'
import { watchLoad } from '../../../bench/nvme/load.js'
import { readNvmeRun } from '../../../bench/nvme/results.js'
import type { NvmeRun } from '../../../bench/nvme/results.js'
import { reasonToSkip, requireSpace } from '../../../bench/nvme/room.js'
import { volumeOf } from '../../../src/storage/disk/volume.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { until } from '../../support/until.js'

/** A text that begins with '->' is a link. */
function writeAll(root: string, files: Record<string, string>): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    if (text.startsWith('->')) symlinkSync(join(root, text.slice(2)), join(root, path))
    else writeFileSync(join(root, path), text)
  }
}

/** Describes a directory that is mounted from the device 9:1. */
function hostWith(t: Test, files: Record<string, string>, fileSystem = 'xfs') {
  const root = realpathSync(tempDir(t))
  const dir = join(root, 'my data')
  mkdirSync(dir)
  const mountinfo = [
    '1 0 8:1 / / rw - ext4 /dev/sda1 rw',
    `2 1 9:1 / ${root}/my\\040data rw,noatime shared:1 - ${fileSystem} /dev/md1 rw,inode64`,
    `3 1 8:2 / ${root}/my rw - ext4 /dev/sda2 rw`,
    '4 1 0:9 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw',
  ]
  writeAll(root, { 'proc/self/mountinfo': mountinfo.join('\n'), ...files })
  return describeHost(dir, root)
}

const RAID = {
  'sys/dev/block/9:1': '->sys/md1',
  'sys/md1/slaves/nvme0n1p2': '->sys/nvme0n1/nvme0n1p2',
  'sys/nvme0n1/nvme0n1p2/partition': '2',
  'sys/nvme0n1/device/model': 'Fast 1000   \n',
  'sys/nvme0n1/device/transport': 'pcie\n',
  'sys/nvme0n1/queue/write_cache': 'write back\n',
}

t.test('the host has the disks below a partition and a RAID, and says which are not NVMe', async t => {
  const host = hostWith(t, RAID)
  t.has(host, { device: '/dev/md1', fileSystem: 'xfs', mountOptions: 'rw,noatime,inode64' })
  t.same(host.disks, [{ name: 'nvme0n1', model: 'Fast 1000', transport: 'pcie', writeCache: 'write back' }])
  t.equal(deviceWarning(host), undefined)
  const mixed = hostWith(t, { ...RAID, 'sys/md1/slaves/sdb': '->sys/sdb', 'sys/sdb/size': '1' })
  t.match(deviceWarning(mixed), /my data is on sdb, and not on a local NVMe drive/)
  t.equal(new Map(hostRows(mixed)).get('Write cache'), 'nvme0n1: write back; sdb: could not be read')
})

t.test('facts that cannot be read are named as such', async t => {
  t.match(deviceWarning(hostWith(t, {}, 'tmpfs')), /is in memory/)
  const host = hostWith(t, { 'proc/self/mountinfo': '' })
  t.match(deviceWarning(host), /could not be found/)
  t.same(
    hostRows(host).flatMap(([fact, value]) => (value === 'could not be read' && fact !== 'Processor' ? [fact] : [])),
    ['Device', 'Disk model', 'Write cache', 'File system', 'Mount options'],
  )
})

t.test('network and virtual disks with the name of an NVMe drive get a warning', async t => {
  const warningWith = (files: Record<string, string>) => deviceWarning(hostWith(t, { ...RAID, ...files }))
  const ofModel = (model: string) => warningWith({ 'sys/nvme0n1/device/model': model })
  for (const model of ['Amazon Elastic Block Store', 'nvme_card-pd', 'MSFT NVMe Accelerator v1.0']) {
    t.match(ofModel(model), `nvme0n1 (network storage: ${model}), and not on a local NVMe drive`)
  }
  t.match(ofModel('QEMU NVMe Ctrl'), 'a virtual disk')
  for (const model of ['Amazon EC2 NVMe Instance Storage', 'nvme_card', 'Microsoft NVMe Direct Disk v2']) {
    t.equal(ofModel(model), undefined, model)
  }
  t.match(warningWith({ 'sys/nvme0n1/device/transport': 'tcp' }), 'NVMe over tcp')
  t.match(
    warningWith({ 'sys/nvme0n1/device/transport': '', 'sys/nvme0n1/device/nvme3/transport': 'rdma' }),
    'over rdma',
  )
})

t.test('the cores and the memory are those that affinity and cgroups allow', async t => {
  const machine = {
    'proc/meminfo': `MemTotal: ${64 * 2 ** 20} kB\nMemAvailable: ${60 * 2 ** 20} kB`,
    'proc/self/status': 'Cpus_allowed_list:\t0-2,8,64-127',
    'sys/devices/system/cpu/online': '0-63',
  }
  const free = hostWith(t, machine)
  t.has(free, { cores: 4, cpuQuota: null, memoryBytes: 64 * 2 ** 30, availableBytes: 60 * 2 ** 30 })
  t.equal(reasonToSkip(CASES['log-1k'], 'redis', 1, free), undefined)
  const limited = hostWith(t, {
    ...machine,
    'proc/self/cgroup': '0::/pod/box',
    'sys/fs/cgroup/pod/cpu.max': '150000 100000',
    'sys/fs/cgroup/pod/box/cpu.max': 'max 100000',
    'sys/fs/cgroup/pod/memory.max': String(2 ** 31),
    'sys/fs/cgroup/pod/memory.stat': `anon ${2 ** 30}`,
  })
  const rows = new Map(hostRows(limited))
  t.equal(rows.get('Usable cores'), '4 cores with a quota of 1.5')
  t.equal(rows.get('Usable memory'), "2.0 GiB (a cgroup's limit, of 64.0 GiB)")
  t.equal(reasonToSkip(CASES['log-1k'], 'redis', 1, limited), 'The data would not fit in memory.')
  t.equal(reasonToSkip(CASES['log-1k'], 'millrace', 1, limited), undefined)
  const v1 = { 'sys/fs/cgroup/cpu/cpu.cfs_quota_us': '50000', 'sys/fs/cgroup/cpu/cpu.cfs_period_us': '100000' }
  t.equal(hostWith(t, { ...machine, ...v1, 'proc/self/cgroup': '3:cpu,cpuacct:/docker/a\n0::/' }).cpuQuota, 0.5)
})

t.test('free space is counted in fragments, which on virtiofs are smaller than bsize', async t => {
  const dir = tempDir(t)
  const { statfsSync } = fs
  const real = statfsSync(dir)
  const virtiofs = { ...real, bavail: 2 ** 30 / real.bsize, bsize: 256 * real.bsize }
  Object.assign(fs, { statfsSync: () => virtiofs })
  syncBuiltinESMExports()
  t.teardown(() => {
    Object.assign(fs, { statfsSync })
    syncBuiltinESMExports()
  })
  t.throws(() => requireSpace(dir, ['log-1k'], 1), /has 1 GiB free, and the run needs 5.73 GiB/)
})

t.test('each limit is that of the faster method', async t => {
  const dir = tempDir(t)
  const limitsWith = (other: number) => {
    const script = `case "$*" in *--numjobs=8*|*--sync=1*) n=${other};; *) n=500;; esac
      rates="{\\"iops\\":$n,\\"bw_bytes\\":1}"; echo "{\\"jobs\\":[{\\"read\\":$rates,\\"write\\":$rates}]}"`
    return measureLimits({ fio: standIn(dir, script), dir, fileBytes: 1, seconds: 1, cores: 8 })
  }
  t.has(await limitsWith(2000), { readsPerS: 2000, readJobs: 8, syncMs: 0.5 })
  t.has(await limitsWith(100), { readsPerS: 500, readJobs: 1, syncMs: 2 })
})

t.test("the load has the allowed cores' user time, beside that of all descendants", async t => {
  const [root, { pid }] = [tempDir(t), process]
  const host = hostWith(t, RAID)
  const counters = (n: number, children: string) => {
    const processOf = (id: number, below: string) => ({
      [`proc/${id}/stat`]: `${id} (a) b) S 0 0 0 0 0 0 0 0 0 0 ${100 * n} ${900 * n} ${50 * n} ${900 * n}`,
      [`proc/${id}/io`]: `read_bytes: ${512 * n}\nwrite_bytes: ${1024 * n}\ncancelled_write_bytes: 7`,
      [`proc/${id}/task/${id}/children`]: below,
    })
    const core = `${400 * n} ${100 * n} ${900 * n} 0 0 0 0 ${30 * n} 0 0`
    writeAll(root, {
      'proc/self/status': 'Cpus_allowed_list: 1',
      'proc/stat': `cpu  ${core}\ncpu0 ${core}\ncpu1 ${core}`,
      'sys/class/block/nvme0n1/stat': `  0 0 ${10 * n} 0 0 0 ${20 * n} 0`,
      ...processOf(pid, children),
      ...processOf(pid + 1, String(pid + 2)),
      ...processOf(pid + 2, ''),
    })
  }
  counters(1, `${pid + 1} `)
  const [, load] = await watchLoad(host, async () => counters(2, `${pid + 1} `), root)
  t.has(load, { userSeconds: 5, ownUserSeconds: 4.5, stolenSeconds: 0.3 })
  t.has(load, { readBytes: 5120, ownReadBytes: 1536, writtenBytes: 10_240, ownWrittenBytes: 3072 })
  const [, orphaned] = await watchLoad(host, async () => counters(3, ''), root)
  t.has(orphaned, { userSeconds: 0, ownUserSeconds: 0, writtenBytes: 0 }, "an orphan's work is not foreign")
})

const command = (dir: string, out: string, args: string): string[] =>
  ['--import', 'tsx', 'bench/run.ts', 'nvme', '--dir', dir, '--out', out].concat(args.split(' '))
const runIn = (out: string): NvmeRun => readNvmeRun(join(out, 'run.json'))

function standIn(dir: string, script: string): string {
  writeFileSync(join(dir, 'fio'), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
  return join(dir, 'fio')
}

t.test('a case is measured against the limits, and a peer that fails is reported', SLOW, async t => {
  const [dir, out] = [tempDir(t), tempDir(t)]
  const rates = { iops: 500, bw_bytes: 4e6 }
  const fio = findProgram('fio') ?? standIn(out, `echo '${JSON.stringify({ jobs: [{ read: rates, write: rates }] })}'`)
  const args = `--scale 0.001 --only synced-one --fio ${fio} --redis false --valkey false --kvrocks false`
  const { status, stdout, stderr } = spawnSync(process.execPath, command(dir, out, args), { encoding: 'utf8' })
  t.equal(status, 0, 'exit status', { stdout, stderr })
  const { limits, results } = runIn(out)
  t.equal(limits.length, 2, 'before and after')
  for (const { load, ...each } of limits) t.ok(Object.values(each).every(limit => limit > 0) && load!.seconds > 0)
  t.ok(results[0].figures!.perS > 0 && results[0].load!.ownUserSeconds > 0)
  t.match(stdout, /The verdict[^]*No speed was compared with a peer[^]*Kvrocks .* failed in synced-one/)
  t.match(results.at(-1)!.reason, /kvrocks exited with 1 at startup/)
  t.match(readFileSync(join(out, 'report.html'), 'utf8'), '<h2>Synced adds, one at a time</h2>')
  t.same(readdirSync(dir), [])
})

t.test('a log is added, replayed, searched and sought, and run.json gives the same report again', SLOW, async t => {
  const [dir, out] = [tempDir(t), tempDir(t)]
  const rates = { iops: 500, bw_bytes: 4e6 }
  const fio = standIn(out, `echo '${JSON.stringify({ jobs: [{ read: rates, write: rates }] })}'`)
  const args = `--scale 0.002 --only log-1k --fio ${fio} --redis false --valkey false --kvrocks false`
  const { status, stdout, stderr } = spawnSync(process.execPath, command(dir, out, args), { encoding: 'utf8' })
  t.equal(status, 0, 'exit status', { stdout, stderr })
  const { addMibPerS, replayMibPerS, searchMibPerS, seekMibPerS, logBytes, diskBytes, replayRamMb, budgetBytes } =
    runIn(out).results[0].figures!
  t.ok(addMibPerS > 0 && replayMibPerS > 0 && searchMibPerS > 0 && seekMibPerS > 0)
  t.equal(logBytes, 2e6)
  t.ok(diskBytes > logBytes / 10 && replayRamMb > 1 && budgetBytes >= 2 ** 28)
  t.match(stdout, /Millrace replayed 2 MB of history with [\d.]+ MB of RAM\./)
  const page = join(out, 'report.html')
  // The chart library numbers its classes in the order of a process's plots.
  const read = (): string => readFileSync(page, 'utf8').replace(/zr\d+-(cls-|c)\d+/g, '')
  const first = read()
  rmSync(page)
  const again = spawnSync(process.execPath, [
    '--import',
    'tsx',
    'bench/run.ts',
    'nvme',
    '--from',
    join(out, 'run.json'),
  ])
  t.equal(again.status, 0, String(again.stderr))
  t.equal(read(), first)
})

t.test('an interrupted run keeps its report, and leaves nothing in the directory', SLOW, async t => {
  const [dir, out] = [tempDir(t), tempDir(t)]
  const fio = standIn(out, `touch fio-file ${out}/started; exec sleep 600`)
  const child = spawn(process.execPath, command(dir, out, `--scale 0.001 --fio ${fio}`), { stdio: 'ignore' })
  t.teardown(() => void child.kill())
  await until('fio runs', () => readdirSync(out).includes('started'))
  child.kill('SIGINT')
  await once(child, 'exit')
  t.same([readdirSync(dir), runIn(out).results[0].reason], [[], 'The case has not run.'])
  t.match(readFileSync(join(out, 'report.html'), 'utf8'), 'This run has not reached its end.')
})

t.test('a missing fio is named with its package', SLOW, async t => {
  const options = { encoding: 'utf8', env: { ...process.env, PATH: tempDir(t) } } as const
  const { status, stderr } = spawnSync(process.execPath, command(tempDir(t), tempDir(t), '--scale 0.001'), options)
  t.match({ status, stderr }, { status: 1, stderr: /error: fio was not found; install the package fio/ })
})

const skip = volumeOf(tmpdir()).freeBytes > 370 * 2 ** 30 && 'the disk may have room for the largest run'

t.test('too little free space is refused before anything is measured', { ...SLOW, skip }, async t => {
  const [dir, out] = [tempDir(t), tempDir(t)]
  const { status, stderr } = spawnSync(process.execPath, command(dir, out, '--scale 100'), { encoding: 'utf8' })
  t.match({ status, stderr }, { status: 1, stderr: /^error: .* GiB free, and the run needs 747 GiB\n$/ })
  t.same([readdirSync(dir), readdirSync(out)], [[], []])
})

t.test('the case of a restart needs no fio', SLOW, async t => {
  const [dir, out] = [tempDir(t), tempDir(t)]
  const args = command(
    dir,
    out,
    '--only restart --scale 0.001 --fio false --redis false --valkey false --kvrocks false',
  )
  const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
  t.equal(status, 0, stderr)
  const { limits, results } = runIn(out)
  t.same(limits, [])
  t.has(results[0], { name: 'restart', figures: { entries: 5000 } })
  t.ok(results[0].figures!.restartedMib > 0)
})
