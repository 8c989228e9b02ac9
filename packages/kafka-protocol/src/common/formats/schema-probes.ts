// A Standard Schema does not describe its fields. What it does with one shows only in its results for different inputs.

import { withRejectionsHandled } from '../runtime/platform-calls.ts';

export type FieldPath = readonly (string | number)[];

/** A result of a Standard Schema. */
export interface ProbeResult {
  readonly value?: unknown;
  readonly issues?: readonly { readonly path?: readonly unknown[] | undefined }[] | undefined;
}

/** Yields inputs for a schema, and gets their results. */
export type Probing<Result> = Generator<unknown, Result, ProbeResult>;

/**
 * Stays synchronous if the schema is so for the first input, which is the real one. For the others, a throw counts as a rejection
 * unless it `isFatal`. Those inputs are invented, so the schema's own functions may well throw, also where nothing awaits them.
 */
export function runProbes<Result>(
  probing: Probing<Result>,
  validate: (input: unknown) => ProbeResult | PromiseLike<ProbeResult>,
  isFatal: (thrown: unknown) => boolean = () => false,
): Result | Promise<Result> {
  const rejection = (thrown: unknown): ProbeResult => {
    if (isFatal(thrown)) throw thrown;
    return { issues: [] };
  };
  const probe = (input: unknown): ProbeResult | Promise<ProbeResult> => {
    try {
      const result = withRejectionsHandled(() => validate(input));
      return 'then' in result ? Promise.resolve(result).catch(rejection) : result;
    } catch (thrown) {
      return rejection(thrown);
    }
  };
  const first = validate(probing.next().value);
  const mustStaySynchronous = !('then' in first) && first.issues === undefined;
  const resume = (previous: ProbeResult): Result | Promise<Result> => {
    let step = probing.next(previous);
    while (!step.done) {
      const result = probe(step.value);
      if ('then' in result && !mustStaySynchronous) return result.then(resume);
      // Zod turns a synchronous throw into a rejected promise.
      if ('then' in result) result.catch(() => {});
      step = probing.next('then' in result ? { issues: [] } : result);
    }
    return step.value;
  };
  return 'then' in first ? Promise.resolve(first).then(resume) : resume(first);
}

/** Equal for equal paths, and a prefix for the paths below. */
export function pathId(path: readonly unknown[] = []): string {
  return Array.from(path, (segment) => `${JSON.stringify(String(Object(segment).key ?? segment))}.`).join('');
}

/** The object that has the field at `path`. */
export function holderOf(root: unknown, path: FieldPath): Record<string | number, unknown> {
  return path.slice(0, -1).reduce((parent, name) => parent[name], Object(root));
}

/** Calls `visit` for a schema's output and all that is visible in it. An object with `toJSON`, such as a date, counts as its JSON. */
export function visitParts(output: unknown, visit: (part: unknown, path: FieldPath) => void): void {
  const ancestors = new Set<unknown>();
  const walk = (given: unknown, path: FieldPath): void => {
    if (ancestors.has(given)) return;
    const json: unknown = typeof given === 'object' ? (given as Partial<Date> | null)?.toJSON : undefined;
    const shown: unknown = typeof json === 'function' ? json.call(given) : given;
    // An entity's toJSON may hide fields that a handler can read.
    const part = typeof shown === 'object' && Object.keys(given ?? {}).length > 0 ? given : shown;
    visit(part, path);
    if (typeof part !== 'object' || part === null) return;
    const isList = Array.isArray(part) || part instanceof Map || part instanceof Set;
    ancestors.add(given);
    for (const [name, each] of isList ? [...part].entries() : Object.entries(part)) walk(each, [...path, name]);
    ancestors.delete(given);
  };
  walk(output, []);
}
