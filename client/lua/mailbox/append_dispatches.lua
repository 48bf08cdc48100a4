-- Appends records to a partition of the dispatch log: an ID is <offset>-0, offsets have no holes.
-- KEYS 1 the stream, 2 its last offset   ARGV for each record: dispatch_id, committed_at in ms, recipients
-- Answers an offset or an error for each record. A refusal that holds for all of them is the script's own error, which a
-- cluster can turn into a redirection.
-- include ../common/_checks.lua
-- include _need.lua
local now = tonumber(redis.call('TIME')[1])
-- The shard's registry lies beside the log if both have the same key prefix.
local registry = string.gsub(KEYS[1], 'mblog:({%d+})$', 'mbregistry:%1')
need('HGET', registry, '')
local retention = tonumber(redis.pcall('HGET', registry, 'retention_s'))
need('SET', KEYS[2], '1')
need('XADD', KEYS[1], '*', 'd', '')

local function add(offset, at)
  if offset > 281474976710655 then return redis.error_reply('MBXOVERFLOW the partition has used all its offsets') end
  local added = redis.pcall('XADD', KEYS[1], string.format('%d-0', offset),
    'd', ARGV[at], 't', ARGV[at + 1], 'b', ARGV[at + 2])
  return type(added) == 'table' and added.err and added or offset
end

-- The stream itself knows its last offset, if the counter was lost. A failure must not hide the earlier outcomes.
local function last_in_stream()
  local info = redis.pcall('XINFO', 'STREAM', KEYS[1])
  for i = 1, #info, 2 do
    if info[i] == 'last-generated-id' then return tonumber(string.match(info[i + 1], '^%d+')) end
  end
end

local last, outcomes, has_added = tonumber(redis.call('GET', KEYS[2]) or 0) or 0, {}, false
for at = 1, #ARGV, 3 do
  local outcome
  local day = math.floor(ARGV[at + 1] / 86400000)
  if retention and day * 86400 + retention <= now then
    outcome = redis.error_reply('MBXTOOOLD the day of committed_at ' .. ARGV[at + 1] .. ' has expired')
  elseif day > math.floor(now / 86400) + 30 then
    outcome = redis.error_reply('MBXFUTURE committed_at ' .. ARGV[at + 1] .. ' lies more than 30 days ahead')
  else
    outcome = add(last + 1, at)
    local found = type(outcome) == 'table' and last_in_stream()
    if found and found ~= last then outcome = add(found + 1, at) end
  end
  if type(outcome) == 'number' then
    last, has_added = outcome, true
    -- A log that begins anew must not take over the redacted records of the one before.
    if last == 1 then redis.pcall('DEL', KEYS[1] .. ':redacted') end
  elseif #ARGV == 3 or not has_added and string.find(outcome.err, '^READONLY') then
    return outcome
  end
  outcomes[#outcomes + 1] = outcome
end
if has_added then redis.pcall('SET', KEYS[2], string.format('%d', last)) end
return outcomes
