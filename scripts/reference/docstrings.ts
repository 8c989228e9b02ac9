import { oneLine } from './markdown.ts';
import type { ParsedFile } from './sources.ts';

export interface Tag {
  readonly name: string;
  readonly text: string;
}

export interface Docstring {
  /** The Markdown before the first tag. */
  readonly text: string;
  readonly tags: readonly Tag[];
}

/** Where a declaration begins. */
export interface Place {
  readonly file: ParsedFile;
  readonly start: number;
}

/** Removes the asterisks or the space with which each line of a comment begins. */
export const withoutMargin = (comment: string): string => comment.replaceAll(/^ *\* ?|^ /gm, '').trim();

/** Splits a comment at the tags that begin a line outside a listing, and at those of a one-line comment. */
export function parseDocstring(comment: string): Docstring {
  const plain = withoutMargin(comment).replaceAll(/\{@link ([^\s}]+)\}/g, '`$1`');
  const boundary = /^```[\s\S]*?^```|(?<tag>^@\w+(?=\s|$)|(?<= )@defaultValue\b)/gm;
  const starts = [...plain.matchAll(boundary)].filter(({ groups }) => groups!.tag).map(({ index }) => index);
  const tags = starts.map((start, at): Tag => {
    const [, name, text] = /^@(\w+)(.*)$/s.exec(plain.slice(start, starts[at + 1]))!;
    return { name: name!, text: text!.trim() };
  });
  return { text: plain.slice(0, starts[0]).trim(), tags };
}

/** The docstring of a declaration, or of the alternative of a union that begins with it. It is empty if there is none. */
export function docstringAt({ file, start }: Place): Docstring {
  const comment = file.comments.findLast(({ type, end }) => type === 'Block' && end <= start);
  const isAdjacent =
    comment?.value.startsWith('*') && /^[\s|({]*$/.test(file.text.slice(comment.end, start).replaceAll(/\/\/.*/g, ''));
  return parseDocstring(isAdjacent ? comment!.value : '');
}

/** The texts of the tags of one name. */
export const tagged = ({ tags }: Docstring, name: string): string[] =>
  tags.filter((tag) => tag.name === name).map(({ text }) => text);

/** Splits a paragraph at the full stops outside code. */
export const sentencesOf = (paragraph: string): string[] =>
  oneLine(paragraph)
    .match(/(?:`[^`]*`|.)+?(?:\.(?:\*\*)?(?= )|$)/g)
    ?.map((sentence) => sentence.trim()) ?? [];

export const firstParagraphOf = ({ text }: Docstring): string => text.split(/\n\n|\n- /)[0]!;

/** The sentence that stands for a declaration in a table. It is empty if the declaration is not described. */
export function summaryOf(docstring: Docstring): string {
  return sentencesOf(firstParagraphOf(docstring))[0]?.replace(/:$/, '.') ?? '';
}

export const withoutFirstParagraph = (docstring: Docstring): Docstring => ({
  ...docstring,
  text: docstring.text.slice(firstParagraphOf(docstring).length).trim(),
});
