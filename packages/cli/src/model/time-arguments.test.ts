import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { isDuration, readDuration, readTime, readZonedTime } from './time-arguments.ts';

const nowMs = Date.UTC(2027, 0, 3);
const minuteMs = 60_000;
beforeEach(() => void vi.useFakeTimers({ now: nowMs }));
afterEach(() => void vi.useRealTimers());

const timesOf = (given: string) => [readTime(given, '--since'), readZonedTime(given, '--since')];

test.for<[string, number]>([
  ['90m', 90],
  [' 2 d ', 2_880],
  ['1H', 60],
  ['30min', 30],
  ['30 Mins', 30],
  ['1 hour', 60],
  ['1\u00a0hr', 60],
  ['1h30m', 90],
  ['1H05M', 65],
  ['2d 12h', 3_600],
  ['1 hour, 30 minutes and 30 seconds', 90.5],
  ['1h0m0s', 60],
  ['1.5h', 90],
  ['1.1h', 66],
  ['.5h', 30],
  ['1w', 10_080],
])('"%s" is %d minutes in every flag', ([given, minutes]) => {
  expect(readDuration(given, '--keep-sent')).toBe(minutes * minuteMs);
  for (const time of [given, `${given} ago`]) {
    expect(timesOf(time)).toEqual(Array(2).fill(nowMs - minutes * minuteMs));
    // `rewind --execute` relies on this to refuse an `--until` that moves.
    expect(isDuration(time)).toBe(true);
  }
});

test.for([
  ...['', '7', 'h', '0s', '0.0001s', '-1h', '1-2h', '1e3s', '1h30', '1:30h', '1,5h', '1 500s', '1h,5m5', '1h 3x'],
  ...['1mo', '1 month', '1y', '1.5M', '1M ago', '1m2d', '1h1h', '5ms', '1h and', 'yesterday', '01/02/2027 06:00Z'],
])('"%s" is refused in every flag', (given) => {
  for (const read of [readDuration, readTime, readZonedTime])
    expect(() => read(given, '--flag')).toThrow('--flag must');
});

test.for(['3M', '3 M', ' 30M '])('"%s", which may mean months, is refused in every flag', (given) => {
  for (const read of [readDuration, readTime, readZonedTime])
    expect(() => read(given, '--flag')).toThrow(/^--flag must .*M could mean minutes or months.* 3m .* 90d/);
});

test.for([
  '2027-01-02T06:00Z',
  '2027-01-02T06:00 UTC',
  ' 2027-01-02t06:00:00z ',
  '2027-01-02 6:00 GMT',
  '2027-01-02T07:00+01',
  '2027-01-02T07:00 +0100',
  '2027-01-02 07:00:00.000123+01',
  '2027-01-02T07:00:00,000+01:00',
  '2027-01-02T02:30-03:30',
  '2027-01-01T24:00-06',
  '2027-01-02, 06:00 UTC',
])('"%s" is 06:00 UTC', (given) => {
  expect(timesOf(given)).toEqual(Array(2).fill(Date.UTC(2027, 0, 2, 6)));
  expect(isDuration(given)).toBe(false);
});

test.for<[string, number]>([
  ['2028-02-29', Date.UTC(2028, 1, 29)],
  ['2027-01-02T06:00', new Date(2027, 0, 2, 6).getTime()],
  ['2027-01-02 6:00 PM', new Date(2027, 0, 2, 18).getTime()],
  ['2027-01-02 01:00 EST', Date.UTC(2027, 0, 2, 6)],
])('"%s" is read only where a time needs no zone', ([given, ms]) => {
  expect(readTime(given, '--since')).toBe(ms);
  expect(() => readZonedTime(given, '--since')).toThrow('with its zone');
});

test.for(['2026-11-31', '2027-02-29', '2026-13-01', '2026-11-00'])('the day %s does not exist', (day) => {
  const problem = `--since must be a day of the calendar, and ${day} is not.`;
  expect(() => readTime(day, '--since')).toThrow(problem);
  for (const time of ['t06:00Z', ' 06:00 UTC']) expect(() => readZonedTime(day + time, '--since')).toThrow(problem);
});

test.for(['t25:00Z', 't06:60 UTC', ' 06:00+25', ' 06:00+0199'])('the time "%s" does not exist', (time) => {
  expect(() => readZonedTime(`2027-01-02${time}`, '--since')).toThrow('--since must be');
});

test.for([' 2027-01-02', '2027-01-02 ', '2027-01-02\r'])('the pasted day %j starts at midnight UTC', (given) => {
  vi.stubEnv('TZ', 'America/New_York');
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(readTime(given, '--since')).toBe(Date.UTC(2027, 0, 2));
});
