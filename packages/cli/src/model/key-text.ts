import type { JsonBytes } from '@sendonce/consumer/program';
import { inOneLine } from '@sendonce/kafka-protocol/common';

/** For a terminal, in a form that `find` accepts. */
export function textOf(bytes: JsonBytes, max = 250): string {
  if (bytes === null) return '-';
  return inOneLine(typeof bytes === 'string' ? bytes : `0x${Buffer.from(bytes.base64, 'base64').toString('hex')}`, max);
}
