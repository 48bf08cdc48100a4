// Preloaded into a server. On each SIGWINCH it prints how often each function of the program has run since the
// previous one.

const { Session } = require('node:inspector')
const { isMainThread } = require('node:worker_threads')

const session = new Session()
let turn = 0

function report() {
  session.post('Profiler.takePreciseCoverage', (_error, { result }) => {
    const functions = result.filter(({ url }) => url.endsWith('program.js')).flatMap(script => script.functions)
    console.log(`calls ${++turn}: ${functions.map(({ ranges }) => ranges[0].count).filter(count => count > 0)}`)
  })
}

delete process.env.NODE_OPTIONS
if (isMainThread) {
  session.connect()
  session.post('Profiler.enable')
  session.post('Profiler.startPreciseCoverage', { callCount: true })
  process.on('SIGWINCH', report)
}
