// What is wrong with a serialized value that a client handed in. Thrown by the readers of this directory, answered by
// RESTORE.

/** The bytes are no value: nothing of them is kept. */
export class PayloadError extends Error {
  override readonly name = 'PayloadError'
}

/** The value has a type that Millrace lacks or does not know. */
export class UnsupportedTypeError extends PayloadError {}

/** A well-formed collection without elements. Redis skips such keys in a file. */
export class EmptyValueError extends PayloadError {}
