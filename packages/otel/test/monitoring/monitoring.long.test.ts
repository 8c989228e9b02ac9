/**
 * Checks every alert and panel against a real fault. Each scenario of `scenarios.ts` plays on virtual time, with restarts and failed
 * scrapes. promtool then evaluates the rules and panels on what the exporter wrote, both as scraped and over OTLP.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PGlite } from '@electric-sql/pglite';
import { promtool } from '@sendonce/test-services/observability';
import { afterAll, expect, test } from 'vitest';
import { rulesFile } from '../../prometheus/build.ts';
import { alertChecks, annotationChecks, type Check, panelChecks } from './checks.ts';
import { play, timeline } from './play.ts';
import { type InputSeries, routes, seriesOf } from './routes.ts';
import { scenarios } from './scenarios.ts';

const db = await PGlite.create();
const folder = mkdtempSync(join(tmpdir(), 'sendonce-monitoring-'));

afterAll(async () => {
  await db.close();
  rmSync(folder, { recursive: true });
});

async function expectToHold(series: readonly InputSeries[], checks: readonly Check[]): Promise<void> {
  const group = { interval: '1m', input_series: series, promql_expr_test: checks };
  // JSON is YAML.
  writeFileSync(
    join(folder, 'test.yml'),
    JSON.stringify({ rule_files: [rulesFile], evaluation_interval: '1m', tests: [group] }),
  );
  await expect(promtool(['test', 'rules', 'test.yml'], folder)).resolves.toBeUndefined();
}

test.each(Object.entries(scenarios))(
  'in the scenario “%s”, Prometheus fires exactly the expected alerts, and the dashboard shows the expected values',
  async (_name, scenario) => {
    const recordings = await play(scenario, db);
    await expectToHold(
      routes.flatMap((route) => seriesOf(recordings, route)),
      [...alertChecks(scenario), ...annotationChecks(scenario), ...panelChecks(scenario)],
    );
  },
  300_000,
);

const sameAddress = routes.find(({ job }) => job === 'same-address')!;
const deadLetterAlertsAt = (minute: number, value: number): Check => ({
  expr: 'count(ALERTS{alertname="SendonceDeadLetters", alertstate="firing"}) or vector(0)',
  eval_time: `${minute}m`,
  exp_samples: [{ labels: '{}', value }],
});

test('even without a target_info metric, the SendonceDeadLetters alert fires only for new dead letters, not for a restart or a failed scrape', async () => {
  // Prometheus writes `up` for each scrape that succeeds, as the exporter writes `target_info`.
  const recordings = (await play(scenarios['events are dead-lettered']!, db)).map(({ address, scrapes }) => ({
    address,
    scrapes: new Map([...scrapes].map(([minute, text]) => [minute, text.replace(/^target_info.*$/m, 'up 1')])),
  }));
  const [first, afterRestart] = timeline.bursts;
  const quiet = Array.from({ length: afterRestart - 20 }, (_, index) => deadLetterAlertsAt(20 + index, 0));
  await expectToHold(seriesOf(recordings, sameAddress), [
    deadLetterAlertsAt(first + 1, 1),
    ...quiet,
    deadLetterAlertsAt(afterRestart + 1, 1),
  ]);
}, 300_000);

test('the SendonceDeadLetters alert does not fire again for old dead letters when a second process starts with the same instance label', async () => {
  const [idle, failed] = await play(scenarios['events are dead-lettered']!, db);
  const sibling = { address: failed!.address, scrapes: new Map([...idle!.scrapes].filter(([minute]) => minute >= 20)) };
  await expectToHold(seriesOf([failed!, sibling], sameAddress), [
    deadLetterAlertsAt(timeline.bursts[0] + 1, 1),
    ...[20, 21, 22, 23, 24].map((minute) => deadLetterAlertsAt(minute, 0)),
  ]);
}, 300_000);
