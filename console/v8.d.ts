// src/base/errors.ts, which comes with the table of policy options, uses this in code that the console never runs.

interface ErrorConstructor {
  stackTraceLimit: number
}
