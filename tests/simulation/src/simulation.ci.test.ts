import { describe, expect, test } from 'vitest';
import { gapsIn } from './report.ts';
import { runSeed } from './run-seed.ts';
import { expectNoFailure, watched } from './testkit/seeds.testkit.ts';
import { SpanBalance } from './testkit/span-balance.testkit.ts';

// A few seeds of each kind, for each change; `seeds.long.test.ts` runs thousands.
describe('simulation', () => {
  test('M7: a seed is the same run to the last step, and another seed another one', async () => {
    const [first, again, other] = [
      await runSeed({ seed: 4, traced: true }),
      await runSeed({ seed: 4, traced: true }),
      await runSeed({ seed: 5, traced: true }),
    ];
    expect(first.trace.length).toBeGreaterThan(100);
    expect(again.trace).toEqual(first.trace);
    expect(again.steps).toBe(first.steps);
    expect(other.trace).not.toEqual(first.trace);
  });

  test('M7: writing the trace changes nothing', async () => {
    expect((await runSeed({ seed: 6 })).steps).toBe((await runSeed({ seed: 6, traced: true })).steps);
  });

  test('telemetry changes nothing', async () => {
    const spans = new SpanBalance();
    const [bare, watched] = [
      await runSeed({ seed: 6, traced: true }),
      await runSeed({ seed: 6, traced: true, watch: spans.watch() }),
    ];
    expect(watched.trace).toEqual(bare.trace);
    expect(watched.steps).toBe(bare.steps);
    expect(spans.ended).toBeGreaterThan(100);
  });

  test('every guarantee holds under random workloads and faults, with telemetry on, and every span that starts ends', async () => {
    const spans = new SpanBalance();
    const { records } = await expectNoFailure(
      'clean',
      0,
      15,
      watched(() => spans.watch()),
    );
    expect(spans.ended).toBeGreaterThan(records);
  }, 120_000);

  test('on the wire, with the transport that ships, every guarantee holds too', async () => {
    const { coverage } = await expectNoFailure('wire', 0, 15);
    expect(coverage.counts.get('wire: a path stood still')).toBeGreaterThan(5);
  }, 120_000);

  test('M7: so it is the same run to the last step there', async () => {
    const [first, again] = [
      await runSeed({ seed: 4, mode: 'wire', traced: true }),
      await runSeed({ seed: 4, mode: 'wire', traced: true }),
    ];
    expect(first.trace.length).toBeGreaterThan(100);
    expect(again.trace).toEqual(first.trace);
    expect(again.steps).toBe(first.steps);
  });

  test('where nothing fails and everything is slow, every record is delivered, and nothing is reported as a crash', async () => {
    const { coverage } = await expectNoFailure('slow', 0, 12);
    expect(gapsIn(coverage, 'slow')).toEqual([]);
  }, 120_000);

  test('after unclean elections loss is reported, and nothing that survived is stored twice or out of order', async () => {
    const spans = new SpanBalance();
    await expectNoFailure(
      'unclean',
      0,
      15,
      watched(() => spans.watch()),
    );
    expect(spans.ended).toBeGreaterThan(1_000);
  }, 120_000);

  test('where topics are recreated and requests name them, what is sent once the producer knows is stored once and in order', async () => {
    const { coverage } = await expectNoFailure('by-name', 0, 15);
    expect(coverage.counts.get('event: topic-recreated')).toBeGreaterThan(10);
  }, 120_000);
});
