// An expected failure of an HTTP request.

import type { ApiFailure } from './api.js'

export class HttpError extends Error {
  constructor(
    readonly code: ApiFailure['code'],
    message: string,
  ) {
    super(message)
  }
}
