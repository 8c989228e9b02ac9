import { type Docstring, docstringAt, type Place, summaryOf, tagged } from './docstrings.ts';
import { withSetup } from './examples.ts';
import { code, list, oneLine, type Report } from './markdown.ts';
import { locationOf } from './sources.ts';
import { alternativesOf, type Detail, unionOf } from './type-text.ts';
import type { Member, Types } from './types.ts';

/** An option, field or method. It has several members if it is overloaded, or occurs in several alternatives of a union. */
export interface Entry {
  readonly name: string;
  readonly members: readonly Member[];
  readonly docstring: Docstring;
}

/** Makes one docstring of several, without repeating a text or a tag. */
export function joined(docstrings: readonly Docstring[]): Docstring {
  const texts = new Set(docstrings.map(({ text }) => text).filter((text) => text !== ''));
  const tags = new Map(docstrings.flatMap((each) => each.tags).map((tag) => [`${tag.name} ${tag.text}`, tag]));
  return { text: [...texts].join('\n\n'), tags: [...tags.values()] };
}

/** Joins the docstrings of one thing's declarations, and reports if there is none. */
export function describe(name: string, places: readonly Place[], report: Report): Docstring {
  const docstring = joined(places.map(docstringAt));
  if (summaryOf(docstring) === '') report(`${locationOf(places[0]!.file, places[0]!.start)}: ${name} has no docstring`);
  return docstring;
}

export function entriesOf(members: readonly Member[], report: Report): Entry[] {
  return [...Map.groupBy(members, ({ name }) => name)].map(([name, same]) => ({
    name,
    members: same,
    docstring: describe(name, same, report),
  }));
}

/** An entry's type in Markdown. A table lists the alternatives of a union, so that its cell can wrap between them. */
export function typeOf({ members }: Entry, types: Types, detail: Detail): string {
  const alternatives = [...new Set(members.flatMap(({ type, file }) => alternativesOf(type, { types, file, detail })))];
  return detail === 'brief' ? alternatives.map(code).join(', ') : code(unionOf(alternatives));
}

/** The blocks below an entry's heading: its text, its examples, its errors, and where to read on. */
export function bodyOf(docstring: Docstring): string[] {
  // A code says more than its class, which the errors page gives.
  const errors = tagged(docstring, 'throws').map((text) =>
    text.replace(/^\{\w+\} (?=`[A-Z_]+`)/, '').replace(/^\{(\w+)\}/, '`$1`'),
  );
  const references = [...new Set(tagged(docstring, 'see').map(oneLine))];
  return [
    docstring.text,

    ...tagged(docstring, 'example').map(withSetup),
    ...(errors.length === 0 ? [] : ['**Errors:**', list(errors)]),
    references.length === 0 ? '' : `See ${new Intl.ListFormat('en-GB').format(references)}.`,
  ];
}

/** Whether a docstring says more than the one sentence that a table shows. */
export function hasDetails(docstring: Docstring): boolean {
  return oneLine(bodyOf(docstring).join(' ')) !== summaryOf(docstring);
}

/** Whether a docstring is a single paragraph, which a row can hold. */
export const fitsRow = (docstring: Docstring): boolean => !/\n\n|\n- |```/.test(bodyOf(docstring).join(' '));

export const rowTextOf = (docstring: Docstring): string => oneLine(bodyOf(docstring).join(' '));
