// The memory budget's allowance for garbage on the JavaScript heap, which heap tuning follows.

let limitBytes = Infinity

export function limitGarbage(bytes: number): void {
  limitBytes = bytes
}

export function garbageLimit(): number {
  return limitBytes
}
