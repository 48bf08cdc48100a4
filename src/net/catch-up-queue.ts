// Connections with buffered commands take turns, one batch in each event-loop iteration. A connection's first batch
// runs at once, without this queue.

const batches: (() => void)[] = []

export function queueBatch(run: () => void): void {
  if (batches.push(run) === 1) setImmediate(runNext)
}

function runNext(): void {
  const run = batches.shift()!
  if (batches.length > 0) setImmediate(runNext)
  run()
}
