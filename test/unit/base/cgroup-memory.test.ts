import t from 'tap'
import { CgroupMemory } from '../../../src/base/cgroup-memory.js'

const V2 = '30 25 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw\n'
const v1 = (root: string): string =>
  `39 36 0:35 ${root} /cg/cpu rw - cgroup cgroup rw,cpu\n` +
  `40 36 0:36 ${root} /cg/my\\040memory rw - cgroup cgroup rw,memory\n`
const UNLIMITED = '9223372036854771712\n'

function limitsOf(files: Record<string, string>, runtimeLimit?: number): number[][] {
  const limits = new CgroupMemory(path => files[path] ?? '').limits(runtimeLimit)
  return limits.map(({ limitBytes, usedBytes }) => [limitBytes, usedBytes])
}

t.test('v2: each level with a limit counts, with the anonymous memory of all its processes', async t => {
  const files = {
    '/proc/self/cgroup': '0::/a.slice/b.slice/millrace.service\n',
    '/proc/self/mountinfo': V2,
    '/sys/fs/cgroup/a.slice/memory.max': '5000\n',
    '/sys/fs/cgroup/a.slice/memory.high': 'max\n',
    '/sys/fs/cgroup/a.slice/memory.stat': 'anon_thp 7\nanon 4000\nfile 900\n',
    '/sys/fs/cgroup/a.slice/b.slice/memory.max': 'max\n',
    '/sys/fs/cgroup/a.slice/b.slice/millrace.service/memory.max': '9000\n',
    '/sys/fs/cgroup/a.slice/b.slice/millrace.service/memory.high': '8000\n',
    '/sys/fs/cgroup/a.slice/b.slice/millrace.service/memory.stat': 'anon 300\n',
  }
  t.same(limitsOf(files, 8000), [
    [8000, 300],
    [5000, 4000],
  ])
})

t.test('v2: a container sees its own cgroup as the root', async t => {
  const files = { '/proc/self/cgroup': '0::/\n', '/proc/self/mountinfo': V2, '/sys/fs/cgroup/memory.max': '700\n' }
  t.same(limitsOf(files), [[700, 0]])
  t.same(limitsOf({ ...files, '/proc/self/cgroup': '0::/../other\n' }), [], 'unless the process has left it')
})

t.test('v1: the soft limit is no limit, even where Node reports it', async t => {
  const files = {
    '/proc/self/cgroup': '4:memory:/a/b\n1:cpu:/\n0::/\n',
    '/proc/self/mountinfo': V2 + v1('/'),
    '/cg/my memory/memory.limit_in_bytes': UNLIMITED,
    '/cg/my memory/a/b/memory.limit_in_bytes': UNLIMITED,
    '/cg/my memory/a/b/memory.soft_limit_in_bytes': '100\n',
  }
  t.same(limitsOf(files, 100), [])
  const parent = {
    '/cg/my memory/a/memory.limit_in_bytes': '6000\n',
    '/cg/my memory/a/memory.stat': 'rss 1\ntotal_rss 2500\n',
  }
  t.same(limitsOf({ ...files, ...parent }, 100), [[6000, 2500]])
})

t.test('v1: a container is bound by limits above its mount', async t => {
  const files = {
    '/proc/self/cgroup': '4:blkio,memory:/pods/one\n',
    '/proc/self/mountinfo': v1('/pods/one'),
    '/cg/my memory/memory.limit_in_bytes': UNLIMITED,
    '/cg/my memory/memory.stat': 'hierarchical_memory_limit 3000\ntotal_rss 20\n',
  }
  t.same(limitsOf(files, 2 ** 64), [[3000, 20]])
})

t.test("without readable cgroups, only Node's figure counts", async t => {
  t.same([limitsOf({}), limitsOf({}, 2 ** 64), limitsOf({}, 400)], [[], [], [[400, 0]]])
})

t.test('unused memory is the least that a level has left, with cached files counted as used', async t => {
  const files: Record<string, string> = {
    '/proc/self/cgroup': '0::/a/b\n',
    '/proc/self/mountinfo': V2,
    '/sys/fs/cgroup/a/memory.max': '5000\n',
    '/sys/fs/cgroup/a/memory.current': '4900\n',
    '/sys/fs/cgroup/a/b/memory.high': '3000\n',
    '/sys/fs/cgroup/a/b/memory.current': '1000\n',
  }
  t.equal(new CgroupMemory(path => files[path] ?? '').unusedBytes(), 100)
  t.equal(new CgroupMemory(() => '').unusedBytes(), Infinity)
})
