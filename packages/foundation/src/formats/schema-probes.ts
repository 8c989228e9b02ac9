// A Standard Schema does not describe its fields. What it does with one shows only in its results for different inputs.

import { sharedByCopies } from '../runtime/platform/shared-state.ts';
import { withRejectionsHandled } from '../runtime/platform-calls.ts';

export type FieldPath = readonly (string | number)[];

/** A result of a Standard Schema. */
export interface ProbeResult {
  readonly value?: unknown;
  readonly issues?:
    | readonly { readonly path?: readonly unknown[] | undefined; readonly message?: string }[]
    | undefined;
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
  let id = '';
  for (const segment of path) {
    const name = (segment as { readonly key?: unknown } | null)?.key ?? segment;
    id += typeof name === 'number' ? `"${name}".` : `${JSON.stringify(String(name))}.`;
  }
  return id;
}

/** The object that has the field at `path`. */
export function holderOf(root: unknown, path: FieldPath): Record<string | number, unknown> {
  return path.slice(0, -1).reduce((parent, name) => parent[name], Object(root));
}

/** The objects that have a field of {@link watchField}. Whoever copies such a field with its getter adds the copy. */
export const watchedHolders: WeakSet<object> = sharedByCopies('watched holders', new WeakSet());

/** Gives `holder` a field that calls `onRead` whenever it is accessed. Assigning to the field makes it an ordinary one. */
export function watchField(holder: object, name: string | number, value: unknown, onRead: () => void): void {
  let current = value;
  watchedHolders.add(holder);
  Object.defineProperty(holder, name, {
    enumerable: true,
    configurable: true,
    get() {
      onRead();
      return current;
    },
    set(assigned: unknown) {
      // A sealed object's field cannot be redefined.
      if (!Reflect.defineProperty(this, name, { value: assigned, writable: true })) current = assigned;
    },
  });
}

/** Returns a new array with the items of an array, a set or a map, or `null` for any other object. */
export function itemsOf(part: object): unknown[] | null {
  return Array.isArray(part) || part instanceof Map || part instanceof Set ? [...part] : null;
}

/** Returns what is visible of one value in a schema's output. An object with `toJSON`, such as a date, counts as its JSON. */
export function visiblePartOf(given: unknown): unknown {
  const json: unknown = typeof given === 'object' ? (given as Partial<Date> | null)?.toJSON : undefined;
  if (typeof json !== 'function') return given;
  const shown: unknown = json.call(given);
  // An entity's toJSON may hide fields that a handler can read.
  return typeof shown === 'object' && Object.keys(given!).length > 0 ? given : shown;
}

/** Calls `visit` for a schema's output and all that is visible in it. All paths share one array, so a visitor that keeps a path must copy it. */
export function walkParts(output: unknown, visit: (part: unknown, path: FieldPath) => void): void {
  const ancestors: unknown[] = [];
  const path: (string | number)[] = [];
  const walk = (given: unknown): void => {
    if (typeof given === 'object' && ancestors.includes(given)) return;
    const part = visiblePartOf(given);
    visit(part, path);
    if (typeof part !== 'object' || part === null) return;
    const items = itemsOf(part);
    const names = items === null ? Object.keys(part) : null;
    const values = items ?? Object.values(part);
    ancestors.push(given);
    for (let index = 0; index < values.length; index++) {
      path.push(names === null ? index : names[index]!);
      walk(values[index]);
      path.pop();
    }
    ancestors.pop();
  };
  walk(output);
}
