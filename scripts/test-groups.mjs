// Decides which test files share a process.

/** Larger groups save little more, and leave a core idle at the end of a run. */
const FILES_MAX = 40

/**
 * Files share a process only within a suite such as test/unit/storage. The groups depend on nothing but the arguments,
 * so a failure that needs an earlier file repeats.
 * @param {string[]} files
 * @param {(file: string) => boolean} runsAlone
 * @returns {string[][]}
 */
export function processGroups(files, runsAlone) {
  const groups = []
  const latest = new Map()
  for (const file of files) {
    const key = runsAlone(file) ? file : suiteOf(file)
    if (!latest.has(key) || latest.get(key).length === FILES_MAX) {
      latest.set(key, [])
      groups.push(latest.get(key))
    }
    latest.get(key).push(file)
  }
  return groups
}

/** @param {string} file */
export function suiteOf(file) {
  return file.split('/').slice(0, -1).slice(0, 3).join('/')
}
