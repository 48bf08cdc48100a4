-- Restarts the idle times of this consumer's entries: as a heartbeat, or as a new delivery, which raises their counts.
-- KEYS stream. ARGV group, consumer, 1 to count a delivery, ids …. Answers {{{id, fields, deliveries} of the new
-- deliveries …}, {ids that are not ours any more …}, {ids whose payload is gone …}}. What another consumer has taken
-- over is not taken back. A trimmed entry stays pending until the caller has leased or acknowledged it.
-- include _pending.lua
local group, consumer = ARGV[1], ARGV[2]
local entries, lost, gone = {}, {}, {}
for i = 4, #ARGV do
  local id = ARGV[i]
  local row = pendingRow(KEYS[1], group, id, consumer)
  if not row then
    local list = forgotten(KEYS[1], group, id) and gone or lost
    list[#list + 1] = id
  elseif not entryFields(KEYS[1], id) then
    gone[#gone + 1] = id
  elseif ARGV[3] == '1' then
    entries[#entries + 1] = { id, redis.call('XCLAIM', KEYS[1], group, consumer, 0, id)[1][2], row[4] + 1 }
  else
    redis.call('XCLAIM', KEYS[1], group, consumer, 0, id, 'JUSTID')
  end
end
return { entries, lost, gone }
