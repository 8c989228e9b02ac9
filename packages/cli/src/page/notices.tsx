import type { ComponentChildren, VNode } from 'preact';
import type { UnknownPart } from '../reports/sources.ts';
import type { Report } from './requests.ts';
import { figure, visible } from './text.tsx';

export type Tone = 'good' | 'warn' | 'bad' | 'plain';

export function Badge({ tone, children }: { readonly tone: Tone; readonly children: ComponentChildren }): VNode {
  return <span class={`badge ${tone}`}>{children}</span>;
}

const gapsShown = 4;

export function Gaps({ unknown }: { readonly unknown: readonly UnknownPart[] }): VNode | null {
  if (unknown.length === 0) return null;
  return (
    <div class="notice bad" role="alert">
      {unknown.slice(0, gapsShown).map(({ subject, reason }) => (
        <p key={subject}>
          <strong>Cannot read {visible(subject)}:</strong> {visible(reason, 1_000)}.
        </p>
      ))}
      {unknown.length > gapsShown && <p>The same goes for {figure(unknown.length - gapsShown)} more parts.</p>}
      <p>What is shown is incomplete. Check that the server is up, or run "sendonce doctor".</p>
    </div>
  );
}

/** Why a report is missing or out of date. */
export function Pending({ report: { value, error, progress } }: { readonly report: Report<unknown> }): VNode | null {
  if (error !== null)
    return (
      <p class="notice bad" role="alert">
        {visible(error, 2_000)} {value !== null && 'What is shown is out of date.'}
      </p>
    );
  return value === null ? (
    <p class="empty" role="status">
      {visible(progress ?? 'Reading')}…
    </p>
  ) : null;
}
