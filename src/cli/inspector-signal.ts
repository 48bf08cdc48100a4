// Keeps SIGUSR1, which log rotation commonly sends, from opening Node's inspector: a local user could run code in
// the process through its port. The flag --disable-sigusr1 would depend on how the program is started.

/** An inspector that the operator asked for with --inspect stays open. */
export function ignoreInspectorSignal(): void {
  process.on('SIGUSR1', () => undefined)
  const options = [process.env.NODE_OPTIONS, ...process.execArgv].join(' ')
  if (!process.features.inspector || /--inspect([-_](brk|wait))?(?![-\w])/.test(options)) return
  // Node has acted on any signal that arrived while it was still loading the program.
  const inspector = process.getBuiltinModule('node:inspector')
  const close = (): void => {
    if (inspector.url() !== undefined) inspector.close()
  }
  close()
  // The request may still be pending: in the next poll of the event loop, or in the thread that relays the signal.
  setImmediate(() => setImmediate(close))
  setTimeout(close, 1000).unref()
}
