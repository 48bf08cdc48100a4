// Slot moves as the SLOTMOVE command sees them. Implemented by cluster/reshard/resharding.ts.

/** Of the protocol between the source and the target of a move. */
export const SLOT_MOVE_VERSION = 1

/** `client` is the id of the source's connection. */
export interface SlotMoves {
  /** Starts the import that the plan at this etcd revision calls for, and discards an earlier partial copy. */
  begin(client: number, revision: number): Promise<void>
  data(client: number, chunk: Buffer): Promise<void>
  /** Resolves when everything imported is synced to disk here and journaled by the in-sync set. */
  sync(client: number): Promise<void>
  /** Resolves when the node has seen all earlier changes in etcd. */
  refresh(): Promise<unknown>
  status(): Readonly<Record<string, string | number>>
}
