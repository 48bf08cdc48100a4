// The tap package with its types. tsconfig.json resolves 'original-tap' to this module, because 'tap' means tap.ts.

export { default, type Test } from '../../node_modules/tap/dist/esm/index.js'
