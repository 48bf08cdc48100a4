-- The clock of a storage, and numbers as text.
-- Lua's tostring would write large whole numbers with an exponent.
local function digits(number)
  return string.format('%.0f', number)
end

-- Each message of a batch takes a microsecond, so the storage's clock may lead by this much without a clock step.
local STEP_US = 100000

-- Returns a Unix time in microseconds that is later than `last`, the storage's clock. After the server's clock has
-- stepped back, the field `behind` is added to the server's time, so that leases and delays keep running.
local function timeAfter(meta, last, behindText)
  local behind = tonumber(behindText) or 0
  local time = redis.call('TIME')
  local now, least = tonumber(time[1]) * 1000000 + tonumber(time[2]), tonumber(last) + 1
  if now >= least - STEP_US then
    if behind > 0 then redis.pcall('HSET', meta, 'behind', '0') end
    return math.max(now, least)
  end
  if now + behind >= least - STEP_US then return math.max(now + behind, least) end
  redis.pcall('HSET', meta, 'behind', digits(least - now))
  return least
end

-- nil: the storage was destroyed, and a script must not bring a part of it back.
local function readClock(meta)
  local fields = redis.call('HMGET', meta, 'clock', 'behind')
  return fields[1] and timeAfter(meta, fields[1], fields[2]) or nil
end

-- A script that stores or hands out times calls this with the last of them.
local function writeClock(meta, time)
  redis.call('HSET', meta, 'clock', digits(time))
end

local GONE = 'MQGONE the storage was destroyed'

-- Lua passes at most a few thousand arguments in one call.
local CHUNK = 2000
local function callInChunks(command, key, words, first)
  for from = first or 1, #words, CHUNK do
    redis.call(command, key, unpack(words, from, math.min(from + CHUNK - 1, #words)))
  end
end
