// Preloaded in place of a Kubernetes DNS: host names come from the JSON file that POD_ADDRESSES names, or do not exist.

const dns = require('node:dns')
const { readFileSync } = require('node:fs')
const { isIP } = require('node:net')

dns.lookup = (name, options, callback = options) => {
  const address = isIP(name) === 4 ? name : JSON.parse(readFileSync(process.env.POD_ADDRESSES, 'utf8'))[name]
  const unknown = Object.assign(new Error(`getaddrinfo ENOTFOUND ${name}`), { code: 'ENOTFOUND' })
  if (address === undefined) process.nextTick(callback, unknown)
  else if (options.all) process.nextTick(callback, null, [{ address, family: 4 }])
  else process.nextTick(callback, null, address, 4)
}
