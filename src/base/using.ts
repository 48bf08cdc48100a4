// Closes a resource after its use. Unlike with `await using`, an error of close() replaces that of the use: a store
// says there that a server overwrote what was read, which explains any corruption that the reader saw.

/** Resolves with the result of `use`, once `resource` is closed. It is also closed when `use` fails. */
export async function using<Resource extends { close(): unknown }, T>(
  resource: Resource,
  use: (resource: Resource) => T | Promise<T>,
): Promise<T> {
  try {
    return await use(resource)
  } finally {
    await resource.close()
  }
}
