-- The heartbeat and the redelivery under a server policy, where only XCLAIM can tell whether a redriven entry exists.
-- KEYS stream. ARGV group, consumer, 1 to count a delivery, ids …. Replies as renew.lua.
-- include _pending.lua
local stream, group, consumer = KEYS[1], ARGV[1], ARGV[2]
local entries, lost, gone = {}, {}, {}
for i = 4, #ARGV do
  local id = ARGV[i]
  local row = pendingRow(stream, group, id, consumer)
  if not row then
    lost[#lost + 1] = id
  elseif #redis.call('XCLAIM', stream, group, consumer, 0, id, 'JUSTID') == 0 then
    gone[#gone + 1] = id
  elseif ARGV[3] == '1' then
    local entry = redis.call('XCLAIM', stream, group, consumer, 0, id)[1]
    if entry then entries[#entries + 1] = { id, entry[2], row[4] + 1 } else lost[#lost + 1] = id end
  end
end
return { entries, lost, gone }
