export interface VersionRange {
  readonly min: number;
  readonly max: number;
}

/** Versions as Kafka writes them: `3+`, `0-12`, `8`. */
export type Versions = `${number}+` | `${number}-${number}` | `${number}`;

export function readVersions(text: Versions): VersionRange {
  const [min, max] = text.split('-');
  if (text.endsWith('+')) return { min: Number.parseInt(text, 10), max: Number.POSITIVE_INFINITY };
  return { min: Number(min), max: Number(max ?? min) };
}

export function isWithin(version: number, text: Versions | 'none' | undefined): boolean {
  if (text === undefined || text === 'none') return false;
  const { min, max } = readVersions(text);
  return version >= min && version <= max;
}
