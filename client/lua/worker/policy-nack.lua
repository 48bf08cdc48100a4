-- Returns entries to the server's policy, unless another consumer has them by now. KEYS stream. ARGV group, consumer,
-- delay in ms, then for each entry its id and 1 if the delivery does not count. Replies with the number returned.
-- include _pending.lua
local returned = 0
for i = 4, #ARGV, 2 do
  if pendingRow(KEYS[1], ARGV[1], ARGV[i], ARGV[2]) then
    local mode = ARGV[i + 1] == '1' and 'SILENT' or 'FAIL'
    returned = returned + redis.call('XNACK', KEYS[1], ARGV[1], mode, 'IDS', 1, ARGV[i], 'DELAY', ARGV[3])
  end
end
return returned
