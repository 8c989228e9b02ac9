import { ageOf } from '../kafka/lag.ts';
import type { WaitingKey } from '../kafka/waiting-keys.ts';
import { textOf } from '../model/key-text.ts';
import { positionText } from '../model/sightings.ts';
import { ageText } from '../model/text.ts';

export const waitingKeyHeads: readonly string[] = ['WAITING KEY', 'POSITION', 'AGE', 'CODE'];

export function waitingKeyRow({ key, position, since, code, waitsUntil }: WaitingKey): string[] {
  const age = ageText(since === null ? null : ageOf(Date.parse(since)));
  return [textOf(key, 60), positionText(position), age, waitsUntil ? `${code} until ${waitsUntil}` : code];
}
