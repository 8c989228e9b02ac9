/**
 * The short way to an event's fields, for a schema that only strips, converts and fills in defaults, and moves nothing.
 *
 * One validation settles every field. A field that has vanished is stripped if the schema does not read it. A field that has changed, or
 * that only the output has, is declared if the schema rejects a list in its place. If that leaves any doubt, the caller turns to `probes.ts`.
 */
import { type FieldPath, type ProbeResult, type Probing, pathId } from '@sendonce/foundation';
import { isPlainObject } from '@sendonce/foundation/option-reader';
import { doubtfulFields } from './changed-fields.ts';
import type { Fields } from './event-fields.ts';
import { byName, watched, without, withValues } from './field-paths.ts';
import { type Accepted, differences, partAt } from './outputs.ts';
import { shows } from './text-forms.ts';
import type { Topic } from './topic-options.ts';
import type { Declaration } from './undeclared-fields.ts';

export interface Chosen {
  /** The fields to send. */
  readonly fields: Fields;
  /** The fields to send, without the defaults. */
  readonly declared: Fields;
  /** An output field that each consumer will compute differently, such as the current time, or `null` if there is none. */
  readonly varying: FieldPath | null;
}

export interface Format extends Declaration, Pick<Topic, 'codec' | 'dedup' | 'sendAsGiven'> {
  /** Returns the input that a consumer's schema gets for these fields. It may have the event type's field, even if that was stripped. */
  asRead(fields: Fields): Fields;
  /** Validates data without symbols, which needs no promise hooks if the schema is synchronous. */
  validateLikely(input: Fields): Probing<ProbeResult>;
}

/** Hardly any field accepts this list. Unlike a symbol it is JSON, which a schema must expect, so it needs no promise hooks. */
const wrongList = [[null], null];

/** Returns the fields to send, or `null` in case of doubt. `added` are the fields that only the output has. */
export function* ordinaryFields(
  accepted: Accepted,
  added: readonly FieldPath[],
  defaultAt: (path: FieldPath) => unknown,
  { validateLikely, asRead }: Format,
): Probing<Chosen | null> {
  const { input, output } = accepted;
  const kinds: Record<Kind, FieldPath[]> = { gone: [], converted: [], holder: [], changed: [], other: [] };
  for (let level = doubtfulFields(accepted); level.length > 0;) {
    const known = kinds.holder.length;
    for (const path of level) kinds[kindOf(partAt(input, path), partAt(output, path))].push(path);
    level = doubtfulFields(accepted, kinds.holder.slice(known));
  }
  if (kinds.other.length > 0) return null;
  const present = [...kinds.converted, ...kinds.holder.toReversed()];
  const spoiled = [...added, ...kinds.changed];
  const paths = [...kinds.gone, ...present];
  if (paths.length + spoiled.length === 0) return { declared: input, fields: input, varying: null };

  const read = new Set<FieldPath>();
  const probe = withValues(input, spoiled, () => wrongList);
  const { value, issues } = yield* validateLikely(watched(probe, paths, read));
  const rejected = new Set<string>();
  // A field that takes a list has its issue at the first item.
  for (const { path = [] } of issues ?? []) {
    const id = pathId(path);
    rejected.add(id.endsWith('"0".') ? id.slice(0, -4) : id);
  }
  // Fields that only the output has are computed, and no defaults, if the schema has ignored all of them.
  const areIgnored = !issues && kinds.changed.length === 0 && (!added[0] || differences(output, value).length === 0);
  const areRejected = spoiled.length > 0 && spoiled.every((path) => rejected.has(pathId(path)));
  if (!areIgnored && !areRejected) return null;
  if (kinds.gone.some((path) => read.has(path)) || !present.every((path) => read.has(path))) return null;

  const declared = without(input, kinds.gone);
  const fields = withValues(declared, areIgnored ? [] : byName(added).flat(), defaultAt);
  const received = yield* validateLikely(asRead(fields));
  return received.issues || differences(output, received.value).length > 0 ? null : { declared, fields, varying: null };
}

/** What has become of a field. A holder is an object, or a list of objects, whose own fields are judged next. */
type Kind = 'gone' | 'converted' | 'holder' | 'changed' | 'other';

function kindOf(given: unknown, part: unknown): Kind {
  if (part === undefined) return 'gone';
  if (isConverted(given, part)) return 'converted';
  if (isPlainObject(given) && isPlainObject(part) && Object.keys({ ...given, ...part }).length > 0) return 'holder';
  if (isListLike(given, part) && given.every(isPlainObject)) return 'holder';
  return typeof given !== 'string' && Object.keys(given ?? {}).length === 0 ? 'changed' : 'other';
}

/** Whether the output has the given value in another form, so that sending the value gives nothing away. */
function isConverted(given: unknown, part: unknown): boolean {
  if (isListLike(given, part)) return given.every((item, index) => isConverted(item, Object(part)[index]));
  if (typeof given === 'object') return false;
  if (part instanceof Date) return new Date(given as string).getTime() === part.getTime();
  if (typeof given === 'string' && typeof part === 'string') return shows(part, given);
  return typeof part !== 'object' && typeof part !== 'symbol' && Number(given) === Number(part);
}

function isListLike(given: unknown, part: unknown): given is Fields[] {
  return Array.isArray(given) && Array.isArray(part) && given.length > 0 && given.length === part.length;
}
