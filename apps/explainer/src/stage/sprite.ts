import { mix } from './layout.ts';
import type { Box } from './shapes.ts';

/** What the visitor can break. */
export type Target =
  | { readonly on: 'request' | 'reply'; readonly nth: number }
  | { readonly on: 'broker'; readonly brokerId: number }
  | { readonly on: 'service' | 'ledger' };

/** One thing on the stage at one time: where it is, how it looks, and what can be done to it. */
export interface Sprite {
  /** Names the thing for as long as it is there. */
  readonly key: string;
  /** Classes of the style sheet. */
  readonly looks: string;
  /** Left upper corner. */
  readonly x: number;
  readonly y: number;
  readonly w: number;
  readonly h: number;
  readonly text?: string;
  readonly fontPx?: number;
  readonly opacity?: number;
  readonly scale?: number;
  readonly turnDeg?: number;
  /** A number that it carries at its corner. */
  readonly badge?: string;
  /** How much of a ring around it is left, 0 to 1. */
  readonly ring?: number;
  readonly target?: Target;
  /** What a screen reader says of something that can be pressed. */
  readonly label?: string;
}

/** On its way into a box of another size. It keeps its own and is scaled: then nothing has to be laid out or painted again. */
export function moved(from: Sprite, to: Box, share: number): Sprite {
  return {
    ...from,
    x: mix(from.x, to.x + to.w / 2 - from.w / 2, share),
    y: mix(from.y, to.y + to.h / 2 - from.h / 2, share),
    scale: mix(1, to.h / from.h, share),
  };
}
