import type { VNode } from 'preact';
import { durationText } from '../model/text.ts';
import type { JsonBytes } from '../records/entries.ts';

/** Such as those that reverse the direction of what follows. */
const unprintable = /[^\P{C}\n\t]|[\p{Zl}\p{Zp}]/gu;

/** Anyone may have chosen a key, a name or an error, so it is shortened and hides nothing. */
export function visible(bytes: JsonBytes, max = 250): string {
  if (bytes === null) return 'none';
  const text = typeof bytes === 'string' ? bytes : `base64 ${bytes.base64}`;
  const shown = text.slice(0, max).replace(unprintable, (each) => `\\u{${each.codePointAt(0)!.toString(16)}}`);
  return text.length > max ? `${shown}… (${figure(text.length)} characters)` : shown;
}

export const figure = (count: number | null, isExact = true): string =>
  count === null ? 'unknown' : `${isExact ? '' : 'up to '}${count.toLocaleString('en')}`;

export const age = (ms: number | null): string => (ms === null ? 'unknown' : durationText(ms).replace(' ', '\u00a0'));

export const errorText = (code: string | null, reason: string | null): string =>
  visible([code, reason].filter(Boolean).join(': ') || 'No reason was recorded.', 2_000);

const localTime = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'medium' });
export const timeZone = localTime.resolvedOptions().timeZone;

export const clockTime = (ms: number): string => new Date(ms).toLocaleTimeString();

export function Time({ iso }: { readonly iso: string | null }): VNode {
  const date = new Date(iso ?? Number.NaN);
  if (iso === null || Number.isNaN(date.getTime())) return <span>unknown time</span>;
  return (
    <time dateTime={iso} title={iso}>
      {localTime.format(date)}
    </time>
  );
}

/** Shows a sentence of a report, with its times in the page's time zone. It must quote no key, which may look like a time. */
export function Sentence({ text }: { readonly text: string | null }): VNode {
  const parts = visible(text, 2_000).split(/(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z)/);
  return <>{parts.map((part, index) => (index % 2 === 0 ? part : <Time key={index} iso={part} />))}</>;
}

export const timelineLink = (key: string): string => `#${new URLSearchParams({ key })}`;

/** Links to the key's timeline, if it can be searched for. */
export function Key({ bytes }: { readonly bytes: JsonBytes }): VNode {
  const text = <code>{visible(bytes, 120)}</code>;
  const key = bytes === null || typeof bytes === 'string' ? bytes : `base64 ${bytes.base64}`;
  return key && key.length <= 1_000 ? <a href={timelineLink(key)}>{text}</a> : text;
}

export function Type({ type }: { readonly type: string }): VNode {
  return <bdi class="type">{visible(type)}</bdi>;
}

export function Value({ bytes }: { readonly bytes: JsonBytes }): VNode {
  return <pre>{visible(bytes, 5_000)}</pre>;
}
