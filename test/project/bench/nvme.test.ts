import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readdirSync, readFileSync, realpathSync, statfsSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import t from 'tap'
import type { Test } from 'tap'
import { findProgram } from '../../../bench/harness/programs.js'
import { describeHost, deviceWarning, hostRows } from '../../../bench/nvme/host.js'
import { reportHtml } from '../../../bench/nvme/report.js'
import type { NvmeRun } from '../../../bench/nvme/report.js'
import { SLOW } from '../../support/slow.js'
import { tempDir } from '../../support/temp-dir.js'
import { until } from '../../support/until.js'

/** Describes a directory that is mounted from the device 9:1. In `files`, a text that begins with '->' is a link. */
function hostWith(t: Test, files: Record<string, string>, fileSystem = 'xfs') {
  const root = realpathSync(tempDir(t))
  const dir = join(root, 'my data')
  mkdirSync(dir)
  const mountinfo = [
    '1 0 8:1 / / rw - ext4 /dev/sda1 rw',
    `2 1 9:1 / ${root}/my\\040data rw,noatime shared:1 - ${fileSystem} /dev/md1 rw,inode64`,
    `3 1 8:2 / ${root}/my rw - ext4 /dev/sda2 rw`,
  ]
  for (const [path, text] of Object.entries({ 'proc/self/mountinfo': mountinfo.join('\n'), ...files })) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    if (text.startsWith('->')) symlinkSync(join(root, text.slice(2)), join(root, path))
    else writeFileSync(join(root, path), text)
  }
  return describeHost(dir, root)
}

const RAID = {
  'sys/dev/block/9:1': '->sys/md1',
  'sys/md1/slaves/nvme0n1p2': '->sys/nvme0n1/nvme0n1p2',
  'sys/nvme0n1/nvme0n1p2/partition': '2',
  'sys/nvme0n1/device/model': 'Fast 1000   \n',
  'sys/nvme0n1/queue/write_cache': 'write back\n',
}

t.test('the host has the disks below a partition and a RAID, and says which are not NVMe', async t => {
  const host = hostWith(t, RAID)
  t.has(host, { device: '/dev/md1', fileSystem: 'xfs', mountOptions: 'rw,noatime,inode64' })
  t.same(host.disks, [{ name: 'nvme0n1', model: 'Fast 1000', writeCache: 'write back' }])
  t.equal(deviceWarning(host), undefined)
  const mixed = hostWith(t, { ...RAID, 'sys/md1/slaves/sdb': '->sys/sdb', 'sys/sdb/size': '1' })
  t.match(deviceWarning(mixed), /my data is on sdb, and not on NVMe/)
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

t.test('the report has plots, needs no other file, and keeps text as text', async t => {
  const text = '<script>&'
  const html = reportHtml({
    ...({ benchmark: 'nvme', date: '2030-01-01', build: '0', scale: 1 } as const),
    revision: text,
    host: { ...hostWith(t, RAID), dir: text },
    notes: [text],
    results: [
      { name: 'synced-one', server: text, kind: 'millrace', figures: { perS: 1234, cpuUs: NaN, deviceShare: 0.5 } },
      { name: 'synced-one', server: 'Redis', kind: 'redis', reason: text },
    ],
  })
  t.notMatch(html, /<script|NaN|undefined|\b(src|href)=/)
  t.equal(html.match(/<svg/g)?.length, 1)
  t.match(html, '<td>1,230</td><td>-</td><td>50</td>')
})

const command = (dir: string, out: string, args: string): string[] =>
  ['--import', 'tsx', 'bench/run.ts', 'nvme', '--dir', dir, '--out', out].concat(args.split(' '))
const runIn = (out: string): NvmeRun => JSON.parse(readFileSync(join(out, 'run.json'), 'utf8')) as NvmeRun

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
  t.ok(Object.values(limits!).every(limit => limit > 0))
  const { perS, deviceShare } = results[0].figures!
  t.equal(deviceShare, (perS * limits!.syncMs) / 1000)
  t.match(results.at(-1)!.reason, /kvrocks exited with 1 at startup/)
  t.match(readFileSync(join(out, 'report.html'), 'utf8'), '<h2>Synced adds, one at a time</h2>')
  t.same(readdirSync(dir), [])
})

t.test('a log is added, replayed and sought, and has its share of the device', SLOW, async t => {
  const [dir, out] = [tempDir(t), tempDir(t)]
  const rates = { iops: 500, bw_bytes: 4e6 }
  const fio = standIn(out, `echo '${JSON.stringify({ jobs: [{ read: rates, write: rates }] })}'`)
  const args = `--scale 0.002 --only log-1k --fio ${fio} --redis false --valkey false --kvrocks false`
  const { status, stdout, stderr } = spawnSync(process.execPath, command(dir, out, args), { encoding: 'utf8' })
  t.equal(status, 0, 'exit status', { stdout, stderr })
  const { addMibPerS, replayMibPerS, seekMibPerS, readBytesPerS, deviceShare } = runIn(out).results[0].figures!
  t.ok(addMibPerS > 0 && replayMibPerS > 0 && seekMibPerS > 0)
  t.equal(deviceShare, readBytesPerS / rates.bw_bytes)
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
})

t.test('a missing fio is named with its package', SLOW, async t => {
  const options = { encoding: 'utf8', env: { ...process.env, PATH: tempDir(t) } } as const
  const { status, stderr } = spawnSync(process.execPath, command(tempDir(t), tempDir(t), '--scale 0.001'), options)
  t.match({ status, stderr }, { status: 1, stderr: /error: fio was not found; install the package fio/ })
})

const { bavail, bsize } = statfsSync(tmpdir())
const skip = bavail * bsize > 800 * 2 ** 30 && 'the disk may have room for the largest run'

t.test('too little free space is refused before anything is measured', { ...SLOW, skip }, async t => {
  const [dir, out] = [tempDir(t), tempDir(t)]
  const { status, stderr } = spawnSync(process.execPath, command(dir, out, '--scale 100'), { encoding: 'utf8' })
  t.match({ status, stderr }, { status: 1, stderr: /^error: .* GiB free, and the run needs 802 GiB\n$/ })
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
  t.equal(limits, undefined)
  t.has(results[0], { name: 'restart', figures: { entries: 5000 } })
  t.ok(results[0].figures!.restartedMib > 0)
})
