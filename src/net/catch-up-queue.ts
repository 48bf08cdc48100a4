// Connections with buffered commands take turns, one batch in each event-loop iteration. So another client waits for
// one batch, however many connections are behind.

const batches: (() => void)[] = []

export function queueBatch(run: () => void): void {
  if (batches.push(run) === 1) setImmediate(runNext)
}

function runNext(): void {
  const run = batches.shift()!
  if (batches.length > 0) setImmediate(runNext)
  run()
}
