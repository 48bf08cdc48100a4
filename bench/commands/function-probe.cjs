// Preloaded into a server. On each SIGWINCH it prints how many functions of the program have run at least CALLS_MIN
// times since the previous one.

const { Session } = require('node:inspector')
const { isMainThread } = require('node:worker_threads')

const session = new Session()
const callsMin = Number(process.env.CALLS_MIN)
let turn = 0

function report() {
  session.post('Profiler.takePreciseCoverage', (_error, { result }) => {
    const functions = result.filter(({ url }) => url.endsWith('program.js')).flatMap(script => script.functions)
    console.log(`report ${++turn}: ${functions.filter(({ ranges }) => ranges[0].count >= callsMin).length}`)
  })
}

delete process.env.NODE_OPTIONS
if (isMainThread) {
  session.connect()
  session.post('Profiler.enable')
  session.post('Profiler.startPreciseCoverage', { callCount: true })
  process.on('SIGWINCH', report)
}
