import t from 'tap'
import { TOOLS, toolsUsage } from '../../../src/cli/tools.js'

t.test('every tool can be loaded and is listed', async t => {
  for (const [name, tool] of TOOLS) {
    t.type(await tool.load(), 'function', name)
    t.match(toolsUsage(), `  millrace ${name} ${tool.takes}\n      ${tool.summary}\n`)
  }
})

t.test('the usage names every subcommand of cluster', async t => {
  const { load, takes } = TOOLS.get('cluster')!
  const run = await load()
  const message = `cluster: expected ${takes.split(' ')[0]}. See: millrace cluster --help`
  await t.rejects(run(['nothing'], { out: () => undefined, err: () => undefined }), { message })
})
