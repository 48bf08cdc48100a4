// The handler of an order: adds a child job for each width, and joins their results.

/**
 * The children's IDs follow from the order's, so a second attempt adds nothing and waits for the same children. They
 * have a queue of their own, or waiting orders could take all its slots.
 */
export async function fulfil(order, renders) {
  const children = await renders.addMany(order.data.widths.map(width => ({ id: `${order.id}-${width}`, data: width })))
  let done = 0
  return Promise.all(
    children.map(async ({ id }) => {
      const image = await renders.result(id, { timeoutMs: Infinity })
      order.progress(Math.round((100 * ++done) / children.length))
      return image
    }),
  )
}
