-- Takes over entries that have been pending for too long. KEYS stream. ARGV group, consumer, idle ms, cursor, count.
-- Answers {next cursor, {{id, fields, deliveries} …}, {ids whose payload is gone …}}. The server removes the latter
-- from the pending entries while it answers: whoever gets them is the last to hear of them.
-- XAUTOCLAIM would not do: it drops the pending record of a trimmed entry even while its consumer is working on it.
local group, count = ARGV[1], tonumber(ARGV[5])
local rows = redis.call('XPENDING', KEYS[1], group, 'IDLE', ARGV[3], '(' .. ARGV[4], '+', count)
local entries, gone = {}, {}
for _, row in ipairs(rows) do
  local entry = redis.call('XCLAIM', KEYS[1], group, ARGV[2], 0, row[1])[1]
  if entry then
    entries[#entries + 1] = { row[1], entry[2], row[4] + 1 }
  else
    gone[#gone + 1] = row[1]
  end
end
return { #rows == count and rows[count][1] or '0-0', entries, gone }
