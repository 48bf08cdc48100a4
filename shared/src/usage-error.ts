// The error for an invalid argument, flag, configuration or data directory. Its message is one sentence for the user.

export class UsageError extends Error {
  override readonly name: string = 'UsageError'
}
