-- The records of unfinished jobs: KEYS 1 their descriptions, 2 their streams, both hashes by job id.

-- An error reply if `unregister` would fail.
local function cannotUnregister()
  return denied('HDEL', KEYS[1], '') or wrongType(KEYS[1], 'hash') or wrongType(KEYS[2], 'hash')
end

local function unregister(...)
  redis.call('HDEL', KEYS[1], ...)
  redis.call('HDEL', KEYS[2], ...)
end
