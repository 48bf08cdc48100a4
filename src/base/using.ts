// Closes a resource after its use, since Node 20 has no `await using`.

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
