import { listFromText, text } from '@sendonce/kafka-protocol/option-reader';
import type { Option } from 'commander';

/** Reads a flag that may be repeated, and whose values may also be separated by commas. */
export const readList = (given: string, earlier: readonly string[] = []): string[] => [
  ...earlier,
  ...listFromText(text(given, 'A name')),
];

/** Reads a flag that may be repeated, and whose values may contain commas. */
export const readEach = (given: string, earlier: readonly string[] = []): string[] => [...earlier, given];

export const isRepeatable = ({ parseArg }: Option): boolean => parseArg === readList || parseArg === readEach;
