import { Unknown } from '../model/facts.ts';
import { exitCodes } from '../model/session.ts';
import { listed } from '../model/text.ts';

/** `unknown`: the check could not run. `skipped`: it does not apply. `accepted`: the user has passed `--accept`. */
export type Status = 'ok' | 'warning' | 'failed' | 'unknown' | 'skipped' | 'accepted';

export interface Finding {
  readonly check: string;
  readonly status: Status;
  readonly message: string;
  readonly remedy: string | null;
  /** Every topic, partition or table concerned. The message names only the first few. */
  readonly subjects: readonly string[];
  /** The database that was checked, if several were given. */
  readonly database?: string;
  /** Set on a warning that a healthy system can also get, and that therefore does not fail `--strict`. */
  readonly advisory?: true;
}

/** What a check says about one subject. */
export type Assessment = Pick<Finding, 'status' | 'message' | 'remedy' | 'advisory'>;

const assessment =
  (status: Status) =>
  (message: string, remedy: string | null): Assessment => ({ status, message, remedy });
export const failed = assessment('failed');
export const warning = assessment('warning');
export const skipped = assessment('skipped');
export const ok = (message: string): Assessment => ({ status: 'ok', message, remedy: null });
export const unknown = ({ reason }: Unknown, remedy: string): Assessment =>
  assessment('unknown')(`Could not be checked: ${reason}.`, remedy);

export const findingOf = (check: string, assessment: Assessment): Finding => ({ check, ...assessment, subjects: [] });

/** For checks that depend on a connection that failed. */
export function notConnected(server: string, checks: readonly string[]): Finding[] {
  const assessment = unknown(new Unknown(`there is no connection to ${server}`), 'Fix the connection first.');
  return checks.map((check) => findingOf(check, assessment));
}

/** One finding for each distinct assessment, or `sound` if `evaluate` has none. */
export function checkEach<T extends { readonly name: string }>(
  check: string,
  subjects: readonly T[],
  evaluate: (subject: T) => Assessment | readonly Assessment[] | null,
  sound: Assessment,
): Finding[] {
  const assessments = subjects.flatMap((subject) =>
    [evaluate(subject) ?? []].flat().map((assessment) => ({ assessment, name: subject.name })),
  );
  if (assessments.length === 0) return [findingOf(check, sound)];
  return Array.from(Map.groupBy(assessments, ({ assessment }) => JSON.stringify(assessment)).values(), (same) => {
    const { status, message, remedy } = same[0]!.assessment;
    const names = same.map(({ name }) => name);
    return { check, status, message: `${listed(names)}: ${message}`, remedy, subjects: names };
  });
}

export function exitCodeOf(findings: readonly Finding[], isStrict: boolean): number {
  const has = (wanted: Status): boolean => findings.some(({ status, advisory }) => status === wanted && !advisory);
  if (has('failed') || (isStrict && has('warning'))) return exitCodes.failed;
  return has('unknown') ? exitCodes.unknown : exitCodes.done;
}
