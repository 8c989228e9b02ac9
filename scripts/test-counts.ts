import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Reporter, TestCase, TestModule, TestSuite, Vitest } from 'vitest/node';

export interface TestCounts {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

const progressEveryMs = 15_000;

/** Arguments that make vitest leave its counts in a file. */
export function countInto(file: string): string[] {
  return [`--reporter=${import.meta.filename}`, `--outputFile.counts=${file}`];
}

/**
 * A reporter for vitest that counts tests so that none is silently absent: one that did not run because what comes before it failed (a
 * service did not start) has failed, not been skipped. A file that did not load, or that failed in another way than in a test, counts as one.
 */
export default class CountingReporter implements Reporter {
  #file = '';
  #endedModules = 0;
  #endedTests = 0;
  #progress: NodeJS.Timeout | undefined;

  onInit({ config }: Vitest): void {
    this.#file = (config.outputFile as Readonly<Record<string, string>>).counts!;
  }

  onTestRunStart(specifications: readonly unknown[]): void {
    this.#progress = setInterval(() => {
      const files = `${this.#endedModules} of ${specifications.length} files`;
      console.log(`${files} and ${this.#endedTests} tests after ${Math.round(process.uptime())} s`);
    }, progressEveryMs).unref();
  }

  onTestCaseResult(): void {
    this.#endedTests += 1;
  }

  onTestModuleEnd(): void {
    this.#endedModules += 1;
  }

  onTestRunEnd(modules: readonly TestModule[]): void {
    clearInterval(this.#progress);
    const counts = { passed: 0, failed: 0, skipped: 0 };
    for (const module of modules) {
      const failedBefore = counts.failed;
      for (const test of module.children.allTests()) {
        counts[outcomeOf(test)] += 1;
        if (test.diagnostic()?.flaky)
          console.log(`Flaky, passed only on retry: ${test.fullName}\n${test.result().errors?.[0]?.stack}`);
      }
      if (module.state() === 'failed' && counts.failed === failedBefore) counts.failed += 1;
    }
    mkdirSync(dirname(this.#file), { recursive: true });
    writeFileSync(this.#file, JSON.stringify(counts));
  }
}

function outcomeOf(test: TestCase): keyof TestCounts {
  const { state } = test.result();
  if (state === 'passed' || state === 'failed') return state;
  return isBelowFailure(test) ? 'failed' : 'skipped';
}

function isBelowFailure(test: TestCase): boolean {
  for (let at: TestSuite | TestModule = test.parent; ; at = at.parent) {
    if (at.errors().length > 0) return true;
    if (at.type === 'module') return false;
  }
}

/** The counts of a run that ended with `exitStatus`. One that left none, or failed for a reason that no file shows, has one failed. */
export function readTestCounts(file: string, exitStatus: number | null): TestCounts {
  let counts: TestCounts;
  try {
    counts = JSON.parse(readFileSync(file, 'utf8')) as TestCounts;
  } catch {
    return { passed: 0, failed: 1, skipped: 0 };
  }
  return exitStatus !== 0 && counts.failed === 0 ? { ...counts, failed: 1 } : counts;
}

export function closingLine({ passed, failed, skipped }: TestCounts): string {
  return `${passed} passed, ${failed} failed, ${skipped} skipped`;
}
