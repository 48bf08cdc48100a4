import t from 'tap'

const { processGroups } = await import(new URL('../../../scripts/test-groups.mjs', import.meta.url).href)

t.test('the files of one suite share a process, except those that run alone', async t => {
  const files = ['test/unit/a/1', 'test/unit/a/alone', 'test/unit/a/deep/2', 'test/unit/b/3', 'test/fault/4']
  t.same(
    processGroups(files, (file: string) => file.endsWith('alone')),
    [[files[0], files[2]], [files[1]], [files[3]], [files[4]]],
  )
})

t.test('a large suite is split, and each file is in one group', async t => {
  const files = Array.from({ length: 100 }, (_, i) => `test/unit/a/${i}`)
  const groups: string[][] = processGroups(files, () => false)
  t.equal(groups.length, 3)
  t.same(groups.flat(), files)
})
