import type { ChaosOptions, ChaosReport } from './run.ts';

/** One chaos run, as a line of JSON in `results.jsonl`. */
export type ChaosResult = Omit<ChaosOptions, 'hooks' | 'trace'> &
  ChaosReport & {
    readonly date: string;
    /** Of telemetry; 0 for other clients. */
    readonly spans: number;
    readonly openSpans: number;
  };

export function readResults(text: string): ChaosResult[] {
  return text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as ChaosResult);
}
