import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { allIsWell, causes } from './testkit/causes.testkit.ts';
import { type Collected, observed } from './testkit/observed.testkit.ts';
import { evaluate, metricsByPrometheusName, readSelector, type Selector } from './testkit/prometheus-names.testkit.ts';

const read = (file: string): string => readFileSync(file, 'utf8');
const readPage = (name: string): string => read(join(import.meta.dirname, '../../../docs/reference', name));
/** The runbook has the consumer's tables of evidence, and the producer's runbook links to the others. */
const page = ['runbook.md', 'producer-runbook.md', 'protocol.md'].map(readPage).join('\n');

interface Evidence {
  readonly selector: Selector;
  readonly stays0: boolean;
}

interface Row {
  readonly section: string;
  readonly cause: string;
  readonly evidence: readonly Evidence[];
}

/** The rows of the page's decision tables: those whose first cell is a cause in bold. */
function decisionRows(): Row[] {
  let section = '';
  return page.split('\n').flatMap((line) => {
    if (line.startsWith('#')) section = line.replace(/^#+ /, '');
    const match = line.match(/^\| \*\*(.+?)\*\* \| (.+?) \| /);
    if (match === null) return [];
    const evidence = [...match[2]!.matchAll(/`([^`]+)`( stays 0)?/g)].map(([, text, stays0]): Evidence => {
      const selector = readSelector(text!);
      if (selector === null) throw new Error(`${section}, ${match[1]}: ${text} is no selector that can be tried`);
      return { selector, stays0: stays0 !== undefined };
    });
    return [{ section, cause: match[1]!, evidence }];
  });
}

const rows = decisionRows();
const seen = new Map<string, Promise<Collected>>();

/** What telemetry counts when the cause happens; each happens once, however many rows it has. */
function after(cause: string): Promise<Collected> {
  let collected = seen.get(cause);
  if (collected === undefined) {
    collected = (async () => {
      const { telemetry, collect } = observed();
      await (cause === '' ? allIsWell : causes[cause]!)(telemetry);
      return await collect();
    })();
    seen.set(cause, collected);
  }
  return collected;
}

describe('the runbooks', () => {
  const alerts = read(join(import.meta.dirname, '../prometheus/sendonce.rules.yml'))
    .split('- alert: ')
    .slice(1);

  test.each(alerts.map((text) => [text.split('\n')[0], text] as const))(
    'the alert %s names its sections, and each of those names the alert',
    (alert, text) => {
      const [, name, quoted] = /([\w-]*runbook\.md), (".+")/.exec(text) ?? [];
      const headings = quoted?.slice(1, -1).split('" and "') ?? [];
      expect(headings).not.toEqual([]);
      const sections = readPage(name!).split(/^## /m);
      for (const heading of headings)
        expect(sections.find((each) => each.startsWith(`${heading}\n`)) ?? '', heading).toContain(`\`${alert}\``);
    },
  );

  test('every cause of failure that the page lists has a fault-injection scenario, and vice versa', () => {
    expect([...new Set(rows.map(({ cause }) => cause))].sort()).toEqual(Object.keys(causes).sort());
  });

  test.each(rows.map((row) => [row.section, row.cause, row] as const))(
    'section “%s”, cause “%s”: the metrics show the listed symptoms when the test injects that fault, but not in a healthy service',
    async (_section, cause, { evidence }) => {
      expect(evidence.length).toBeGreaterThan(0);
      expect(evidence[0]!.stays0, 'the first piece must be something to see').toBe(false);
      const collected = await after(cause);
      const healthy = await after('');
      for (const { selector, stays0 } of evidence) {
        const value = evaluate(selector, collected);
        if (stays0) expect(value, `${selector.text} stays 0`).toBe(0);
        else {
          expect(value, selector.text).toBeGreaterThan(selector.above);
          expect(evaluate(selector, healthy), `${selector.text} when all is well`).toBeLessThanOrEqual(selector.above);
        }
      }
    },
  );

  test('within a section, the page lists different metrics for each cause of failure, except for two causes that share a remedy', () => {
    const same = new Map<string, string>();
    for (const { section, cause, evidence } of rows) {
      const key = `${section}: ${evidence.map(({ selector, stays0 }) => `${selector.text}${stays0}`).join()}`;
      const before = same.get(key);
      if (before !== undefined) {
        expect([before, cause]).toEqual(['Producer state expired', 'Retention removed its records']);
      }
      same.set(key, cause);
    }
  });

  test('every metric that the page names exists', () => {
    const names = [...page.matchAll(/\b(?:sendonce|messaging)_[a-z_]+?(?:_total|_bucket)\b/g)].map(([name]) => name);
    expect(names.length).toBeGreaterThan(50);
    for (const name of names) expect(metricsByPrometheusName.has(name), name).toBe(true);
  });
});
