// Errors by which a server's ACL denies a request.

/** The second form is that of the libraries' own scripts. */
const DENIED_COMMAND = /no permissions to run the '([^']+)' (?:sub)?command|this user may not run (\S+)/
const DENIED_NAME = /no permissions to access .*?(key|channel)/i

const warnings = new WeakMap<object, Set<string>>()

export function isDenial({ message }: Error): boolean {
  return message.startsWith('NOPERM ')
}

/** For a library that goes on without a right, and has no event for errors. Each `owner` warns once of a `loss`. */
export function warnOfDenial(owner: object, error: Error, loss: string): void {
  const told = warnings.get(owner) ?? new Set()
  if (!isDenial(error) || told.has(loss)) return
  warnings.set(owner, told.add(loss))
  process.emitWarning(`millrace: ${loss}: ${error.message}`)
}

/** Adds the remedy to the message of an ACL denial, also of one in a script. `Connection` does so for its requests. */
export function withRemedy<Failure>(error: Failure): Failure {
  // Several requests may fail with one error.
  if (!(error instanceof Error) || error.message.endsWith(' with ACL SETUSER')) return error
  const command = DENIED_COMMAND.exec(error.message)?.slice(1).join('').toLowerCase()
  const name = DENIED_NAME.exec(error.message)?.[1]
  if (command !== undefined) error.message += `; grant the user +${command} with ACL SETUSER`
  else if (name !== undefined) error.message += `; grant the user a pattern that covers the ${name} with ACL SETUSER`
  return error
}
