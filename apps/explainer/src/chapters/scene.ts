import type { EventFinder } from '../film/event-finder.ts';
import type { Line } from '../film/film.ts';
import type { View } from '../stage/painting.ts';
import type { Story } from '../story/story.ts';

/** One film: a story, what of it is shown, and its sentences. */
export interface Scene {
  /** In its address. */
  readonly id: string;
  readonly title: string;
  readonly story: Story;
  readonly view: View;
  /** The same story without numbers, on a stage of its own beside this one. */
  readonly isTwin?: boolean;
  /** Whether it has a switch for the numbers. */
  readonly hasSwitch?: boolean;
  /** How much slower than the story the film runs. Default 1; more where the visitor has to tap a message in flight. */
  readonly pace?: number;
  readonly lines: (events: EventFinder) => readonly Line[];
}
