/** Prepares the excerpt of a failed response that is stored with its call, for `sendonce find --values`. */

import type { Redactor } from '@sendonce/consumer';
import { reasonsOf } from '@sendonce/consumer/internal';
import type { CallState } from '@sendonce/postgres';

/** A response for which `fetchJson` has thrown `error`. The request's credentials are masked in `text`. */
export interface FailedResponse {
  readonly status: number;
  readonly text: string;
  readonly error: Error;
}

const maxExcerptLength = 1_000;
/** `redact` gets more than is kept, so that the cut does not hide a match. It does not get all, since a pattern such as `\S+@` takes quadratic time. */
const maxRedactedLength = 4 * maxExcerptLength;

export async function excerptOf(
  { status, text, error }: FailedResponse,
  redact: Redactor | undefined,
): Promise<CallState['failedResponse']> {
  const [shown = ''] = await reasonsOf(text.slice(0, maxRedactedLength), redact && ((part) => redact(part, error)));
  const excerpt = shown.length > maxExcerptLength ? `${shown.slice(0, maxExcerptLength - 1)}…` : shown;
  return { status, excerpt: excerpt.toWellFormed() };
}
