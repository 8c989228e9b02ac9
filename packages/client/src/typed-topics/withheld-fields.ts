/**
 * The last step of `event()`, which withholds what the schema accepts but must not reach Kafka: undeclared fields (`undeclared-fields.ts`)
 * and the unmasked form of texts (`masked-fields.ts`). The result is validated as consumers will get it, and refused if it gives them
 * another value.
 *
 * `keyed` stays as it is, so that an event keeps the idempotency key that earlier releases have derived. With a codec, that key derives from
 * the encoded value, so such an event is refused instead.
 */
import type { FieldPath, Probing } from '@sendonce/foundation';
import type { Fields } from './event-fields.ts';
import { hasField, valueAt, without, withValues } from './field-paths.ts';
import { FieldProbe } from './field-probe.ts';
import { doubtfulTexts, maskedAmong } from './masked-fields.ts';
import { findValue, missingFrom, type Output, outputFor, partAt, snapshotOf } from './parts.ts';
import type { Format, Invalid, SentFields } from './sent-fields.ts';
import { type Declaration, doubtfulLists, overlongLists, undeclaredFields } from './undeclared-fields.ts';

/** Runs `declaring`, and returns its result without what is withheld. */
export function* withoutWithheld(
  declaring: Probing<SentFields>,
  declaration: Declaration,
  invalid: Invalid,
  format: Format,
): Probing<SentFields> {
  let sent = yield* declaring;
  let { output } = sent;
  const probeOf = (): FieldProbe => new FieldProbe(sent.fields, snapshotOf(output), { isAllowed: true, isUsed: false });
  const change = (edit: (fields: Fields) => Fields): SentFields => ({
    ...sent,
    fields: edit(sent.fields),
    declared: edit(sent.declared),
  });

  const undeclared = undeclaredFields(sent.fields, declaration, invalid);
  if (undeclared.length > 0) {
    const probe = probeOf();
    sent = change((fields) =>
      without(
        fields,
        undeclared.filter((path) => hasField(fields, path)),
      ),
    );
    const { value, issues } = yield sent.fields;
    if (format.hasCodec || issues !== undefined || !(yield* onlyLacksFields(probe, snapshotOf(value))))
      throw invalid(`its schema does not declare the field ${named(undeclared)}. Declare the field, or leave it out`);
    output = value as object;
  }

  const lists = doubtfulLists(declaration, sent.fields, output);
  const lengths = lists.length === 0 ? null : yield* overlongLists(probeOf(), lists);
  if (lengths?.size) {
    const [probe, paths] = [probeOf(), [...lengths.keys()]];
    sent = change((fields) =>
      replaced(fields, paths, (path) => (valueAt(fields, path) as unknown[]).slice(0, lengths.get(path))),
    );
    if (format.hasCodec || (yield* probe.alwaysDiffersFor(sent.fields)))
      throw invalid(`the list ${named(paths)} has more items than its schema declares. Leave them out`);
  }

  const texts = doubtfulTexts(sent.fields, output);
  const masked = texts.length === 0 ? texts : yield* maskedAmong(probeOf(), texts);
  if (masked.length > 0) {
    const [probe, masks] = [probeOf(), new Map(masked.map(({ path, shown }) => [path, shown]))];
    // Most masks leave their own result as it is, which can then be sent. An optional field that the schema removes is left out.
    const paths = [...masks.keys()];
    const removed = paths.filter((path) => typeof masks.get(path) !== 'string');
    sent = change((fields) =>
      without(
        replaced(fields, paths, (path) => masks.get(path)),
        removed.filter((path) => hasField(fields, path)),
      ),
    );
    // A value that varies, such as a salted hash, would count as unchanged even if consumers hashed it again, or did not get it at all.
    const received = format.hasCodec || identifies(declaration, paths) ? null : yield* outputFor(sent.fields);
    const isStable =
      received !== null &&
      valueCountOf(received) === valueCountOf(probe.output) &&
      masked.every(({ path, shown }) => typeof shown !== 'string' || partAt(received, path) === shown);
    if (!isStable || (yield* probe.alwaysDiffersFor(sent.fields)))
      throw invalid(
        `its schema masks or removes the field ${named(paths)}, but Kafka would get the whole value. Do that before event(), and not in the schema. If the value is no secret, let the schema keep it, and transform it in the handler`,
      );
  }
  return sent;
}

/** Whether `dedup` points to one of these fields. Two different events could be equal in its masked form. */
function identifies({ dedup }: Declaration, paths: readonly FieldPath[]): boolean {
  const pointers = [dedup.key, dedup.tenant].flat().map((part) => Object(part).jsonPointer);
  const escaped = (name: string | number): string => String(name).replaceAll('~', '~0').replaceAll('/', '~1');
  return paths.some((path) => pointers.includes(`/${path.map(escaped).join('/')}`));
}

/** Whether `output` has no other values than the probe's own output, although it may have fewer. */
function* onlyLacksFields(probe: FieldProbe, output: Output): Probing<boolean> {
  const changed = missingFrom(probe.output.root, output.root);
  if (changed.length === 0) return true;
  const varying = new Set(missingFrom(probe.output.root, ((yield* outputFor(probe.fields)) ?? probe.output).root));
  return changed.every((id) => varying.has(id));
}

function valueCountOf({ root }: Output): number {
  let count = 0;
  findValue(root, (value) => {
    if (value !== undefined && value !== null) count++;
    return false;
  });
  return count;
}

/** Gives a new value to each of these fields that `fields` has. A default is only in the fields that are sent. */
function replaced(fields: Fields, paths: readonly FieldPath[], valueFor: (path: FieldPath) => unknown): Fields {
  const present = paths.filter((path) => hasField(fields, path));
  return withValues(fields, present, present.map(valueFor));
}

function named([first]: readonly FieldPath[]): string {
  return JSON.stringify(first!.join('.'));
}
