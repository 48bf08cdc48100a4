// Cron expressions in time zones.

import t from 'tap'
import { checkUnambiguous, CronError, nextCronMs } from '../../../src/base/cron.js'
import { SEED, Seeded } from '../../support/seeded.js'

/** In UTC, without seconds. */
function times(expression: string, zone: string, from: string, count: number): string {
  let ms = Date.parse(`${from}Z`)
  return Array.from({ length: count }, () => new Date((ms = nextCronMs(expression, zone, ms))).toISOString())
    .map(text => text.slice(0, 16))
    .join(' ')
    .replaceAll(`${from.slice(0, 4)}-`, '')
}

t.test('fields, names and nicknames', async t => {
  const from = '2027-01-01T00:00'
  t.equal(times('0 9 * * MON-FRI', 'UTC', from, 2), '01-01T09:00 01-04T09:00')
  t.equal(times('0 0 13 * FRI', 'UTC', from, 3), '01-08T00:00 01-13T00:00 01-15T00:00', 'either day field')
  t.equal(times('5/30 0 L FEB ?', 'UTC', from, 3), '02-28T00:05 02-28T00:35 2028-02-29T00:05')
  t.equal(times('0 0 * 2 1#5', 'UTC', from, 1), '2044-02-29T00:00')
  t.equal(times('@monthly', 'asia/kathmandu', from, 1), '01-31T18:15')
  t.equal(nextCronMs('*/10 * * * * *', 'UTC', 20_000), 30_000)
  t.equal(nextCronMs('*/10 * * * * *', 'UTC', 19_999), 20_000, 'also when the clock has gone back')
  t.equal(nextCronMs('@yearly', 'Europe/Berlin', Date.UTC(9999, 5)), Infinity)
})

t.test('when summer time begins, the skipped times of given hours are one time at the change', async t => {
  const from = '2027-03-28T00:00'
  t.equal(times('30 2 * * *', 'Europe/Berlin', from, 2), '03-28T01:00 03-29T00:30')
  t.equal(times('0,30 2,3 * * *', 'Europe/Berlin', from, 3), '03-28T01:00 03-28T01:30 03-29T00:00')
  t.equal(times('30 * * * *', 'Europe/Berlin', from, 3), '03-28T00:30 03-28T01:30 03-28T02:30')
  t.equal(times('* * 2 * 3 0L', 'Europe/Berlin', from, 2), '03-28T01:00 2028-03-26T01:00', 'one that is always skipped')
  t.equal(times('0 0 * * *', 'America/Santiago', '2024-09-07T12:00', 2), '09-08T04:00 09-09T03:00')
  t.equal(times('0 9 * * *', 'Pacific/Apia', '2011-12-29T20:00', 2), '12-30T10:00 12-30T19:00', 'a skipped day')
})

t.test('when summer time ends, only a rule for every hour counts the repeated times twice', async t => {
  const from = '2027-10-30T23:45'
  t.equal(times('30 2 * * *', 'Europe/Berlin', from, 2), '10-31T00:30 11-01T01:30')
  t.equal(times('45 2 * * *', 'Europe/Berlin', '2027-10-31T01:10', 1), '11-01T01:45', 'asked in the repeated hour')
  t.equal(times('30 * * * *', 'Europe/Berlin', from, 3), '10-31T00:30 10-31T01:30 10-31T02:30')
  t.equal(times('0 * 31 10 *', 'Europe/Berlin', '2027-01-01T00:00', 1), '10-30T22:00')
  t.equal(times('45 1 * * *', 'Australia/Lord_Howe', '2027-04-03T00:00', 2), '04-03T14:45 04-04T15:15')
})

t.test('bad expressions and zones', async t => {
  const expressions = ['', '* * * *', '* * * * * * 2030', '61 * * * *', '*/0 * * * *', '@reboot', 'constructor']
  for (const expression of [...expressions, '2030-01-01T00:00:00', '0 0 1 * +1#5', '0\r\n* * * *', '1,'.repeat(200)]) {
    t.throws(() => nextCronMs(expression, 'UTC', 0), { message: /cron expression/ }, JSON.stringify(expression))
  }
  for (const expression of ['0 0 30 2 *', '0 0 31 2,4,6,9,11 *', '0 0 31W 2 *']) {
    t.throws(() => nextCronMs(expression, 'UTC', 0), { message: /never matches/ }, expression)
  }
  for (const zone of ['', 'Mars/Olympus', '+02:00', 'a b', 'a'.repeat(100)]) {
    t.throws(() => nextCronMs('@daily', zone, 0), { message: /time zone/ }, zone)
  }
})

t.test('an expression of another dialect is refused with the cause', async t => {
  const causes: [RegExp, string[]][] = [
    [/EventBridge/, ['0 12 * * ? *', '0/15 * * * ? *', '0 18 ? * MON-FRI *', '0 8 1 * ? *', 'cron(0 12 * * ? *)']],
    [/\? stands only/, ['? ? * * *', '0 0 ?/2 * *', '0 0 1 * ?,1']],
    [/without a year/, ['0 0 12 * * ? *', '0 0 12 * * ? 2030', '0 12 * * ? 2030', '0 12 * * * 2030-2031']],
    [/use names/, ['0 0 0 ? * 2-6', '0 0 0 ? * 6#3', '0 0 0 ? * 6L', '0 0 ? * 1', '0 0 0 ? * 7', '0 0 0 ? * MON,4']],
    [/write \* for the day/, ['0 0 */1 * MON', '0 0 1-31 * MON', '0 0 1/1 * 1', '0 0 5,* * 1#2']],
    [/write \* for the weekday/, ['0 0 1 * */1', '0 0 1 * 0-6', '0 0 L * 1-7', '0 0 30 2 sun-sat']],
    [/a crontab needs both/, ['0 0 */2 * MON', '0 0 1-7 * */7', '0 0 /2 * MON']],
    [/Spring needs both/, ['0 0 9 1-7 * MON', '0 0 0 13 * FRI']],
    [/list their names/, ['0 0 * * 1/2', '0 0 * * fri/1', '0 0 0 * * */2']],
    [/must ascend/, ['0 0 * * FRI-MON', '0 22-2 * * *', '0 0 1 NOV-FEB *']],
    [/Jenkins/, ['H * * * *', 'H/15 * * * *', '0 H(0-7) * * *']],
    [/last day/, ['0 0 0 L-3 * ?']],
    [/write SAT/, ['0 0 0 ? * L']],
    [/use EVERY/, ['@every 5m', 'rate(5 minutes)']],
    [/option TZ/, ['CRON_TZ=Asia/Tokyo 0 6 * * *']],
  ]
  for (const [message, expressions] of causes) {
    for (const text of expressions)
      t.throws(() => nextCronMs(text, 'UTC', 0) && checkUnambiguous(text), { message }, text)
  }
})

t.test('an expression that all its dialects read alike is accepted', async t => {
  const firstTimes = {
    '0 9 * * 1-5': '01-01T09:00',
    '0 0 9 * * 1': '01-04T09:00',
    '0 0 * * 7': '01-03T00:00',
    '0 0 0 ? * 0': '01-03T00:00',
    '0 0 0 ? * 1-7': '01-02T00:00',
    '0 0 12 1/1 * ?': '01-01T12:00',
    '0 15 10 ? * FRI#3': '01-15T10:15',
    '0 15 10 ? * FRIL': '01-29T10:15',
    '0 0 0 LW * ?': '01-29T00:00',
    '0 0 */2 * *': '01-03T00:00',
    '0 0 * * */2': '01-02T00:00',
    '0 0 0 */1 * */1': '01-02T00:00',
    '0 0 13 * FRI': '01-08T00:00',
    '0 0 * * FRI-SUN,MON': '01-02T00:00',
    '@weekly': '01-03T00:00',
  }
  for (const [expression, first] of Object.entries(firstTimes)) {
    checkUnambiguous(expression)
    t.equal(times(expression, 'UTC', '2027-01-01T00:00', 1), first, expression)
  }
})

t.test(`any expression is refused or has a later time (SEED=${SEED})`, async t => {
  const rng = new Seeded(SEED)
  const parts = ['*', '*', '?', '0', '2', '5', '7', '30', '31', 'L', 'LW', '31W', '1#5', '5L', '*/7', '2-5', 'FEB', '#']
  const field = (): string => rng.pick(parts) + (rng.chance(0.1) ? rng.pick([',', '-', '/', '']) + rng.pick(parts) : '')
  const [fromMs, wrong] = [Date.UTC(2027, 0), [] as string[]]
  let accepted = 0
  for (let i = 0; i < 2000; i++) {
    const expression = `${rng.pick(['*', '30'])} ${rng.pick(['*', '2'])} ${field()} ${field()} ${field()}`
    try {
      const nextMs = nextCronMs(expression, 'Europe/Berlin', fromMs)
      if (nextMs > fromMs && nextMs < Date.UTC(2070, 0)) accepted++
      else wrong.push(expression)
    } catch (error) {
      if (!(error instanceof CronError)) throw error
    }
  }
  t.same(wrong, [])
  t.ok(accepted > 100)
})
