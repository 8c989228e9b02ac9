import { inOneLine } from '@sendonce/kafka-protocol/common';
import { causesOf, fieldOf, messageOf } from '../model/thrown.ts';

export const reasonMax = 500;
const causeMax = 200;
/** Of a longer chain, the outermost and the innermost are shown. */
const causesMax = 3;

/** What precedes a credential is kept: a URL's user name, a parameter's name, an authentication scheme. */
const credentials = [
  /(:\/\/[^\s:/@]{0,200}:)[^\s/]{1,500}(?=@)/g,
  /((?:password|passwd|pwd|secret|token|api[_-]?key|signature)(?:=|"\s?:\s?))(?:"[^"]{0,500}"|'[^']{0,500}'|[^\s&;,]+)/gi,
  /(\bBearer )[\w.~+/=-]{16,}/g,
];

/** An error's message and those of its causes, shortened to one line: a handler's error may quote a whole record. */
export function textOf(error: unknown): string {
  const message = messageOf(error);
  // An AggregateError often has no message of its own.
  if (message === '') return shortened(causesOf(error).map(messageOf).join('; '), reasonMax);
  return withCauses(shortened(message, reasonMax), error);
}

/** Appends the causes that `text` does not quote yet. One without a message is left out: it may be a row, or a request with credentials. */
export function withCauses(text: string, error: unknown): string {
  const parts = [text];
  for (const cause of causesOf(error)) {
    const message = typeof cause === 'string' ? cause : fieldOf(cause, 'message');
    if (typeof message !== 'string') continue;
    const part = shortened(message, causeMax);
    if (!parts.some((earlier) => earlier.includes(part.slice(0, causeMax)))) parts.push(part);
  }
  parts.splice(causesMax, Math.max(0, parts.length - 1 - causesMax));
  return parts.join('; caused by: ');
}

function shortened(text: string, max: number): string {
  return inOneLine(
    credentials.reduce((masked, pattern) => masked.replace(pattern, '$1***'), text),
    max,
  );
}
