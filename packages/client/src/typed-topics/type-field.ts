/**
 * Validates an event whose type is in the field `type`, whether or not its schema declares that field.
 *
 * The first try leaves `type` out, since a strict schema rejects unknown fields. A second try includes it if the schema reports an issue at
 * `type`, or if no member of a union fits, since a union does not say which field is missing. Other issues without a path get no second
 * try, because `type` would satisfy a rule such as "at least one field".
 *
 * `event()` goes on to probe the schema with altered copies of the event. What the event's own validation has shown decides their tries:
 *
 * - If only `type` was missing, the probes include it at once, which halves their cost.
 * - If a union has refused the event, the probes take both tries, as consumers do. An altered copy may fit a member that declares no `type`.
 * - Otherwise a union's refusal of a probe is final, since a second try could change the JSON that releases send for this event.
 */
import type { SchemaIssue, SchemaResult } from '@sendonce/consumer';
import { andThen, copyOf, type Fields } from './event-fields.ts';
import type { EventSchema } from './types.ts';

type Result = SchemaResult<object> | Promise<SchemaResult<object>>;

/** What the validations of one event share. The first of them sets `addsType`, which says when the later ones include `type`. */
export interface TypeUse {
  addsType?: 'atOnce' | 'alsoForUnion' | 'ifMissing';
}

/** Each try gets a copy of the fields, since a schema may change its input. */
export function validateFields(
  { '~standard': schema }: EventSchema,
  type: string,
  fields: Fields,
  use: TypeUse = {},
): Result {
  const validateWithType = (): Result => schema.validate(Object.assign(copyOf(fields), { type }));
  if (use.addsType === 'atOnce') return validateWithType();
  return andThen(schema.validate(copyOf(fields)), (first): Result => {
    use.addsType ??= whenToAddType(first.issues);
    if (first.issues?.some(isAboutType)) return validateWithType();
    if (use.addsType !== 'alsoForUnion' || !first.issues?.some(isAboutUnion)) return first;
    // The second try's issues could blame `type`, which the application has not passed.
    return andThen(validateWithType(), (second) => (second.issues === undefined ? second : first));
  });
}

function whenToAddType(issues: readonly SchemaIssue[] | undefined): NonNullable<TypeUse['addsType']> {
  if (issues?.some(isAboutType)) return issues.every(isAboutType) ? 'atOnce' : 'ifMissing';
  return issues?.some(isAboutUnion) ? 'alsoForUnion' : 'ifMissing';
}

function isAboutType({ path: [first] = [] }: SchemaIssue): boolean {
  return (typeof first === 'object' ? first.key : first) === 'type';
}

/** Standard Schema has no issue codes, so this reads those of Zod, ArkType and Valibot. */
function isAboutUnion(issue: SchemaIssue): boolean {
  const { code, type } = issue as { readonly code?: unknown; readonly type?: unknown };
  return !issue.path?.length && (code === 'invalid_union' || code === 'union' || type === 'union');
}
