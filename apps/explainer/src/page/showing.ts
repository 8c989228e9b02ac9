import { EventFinder } from '../film/event-finder.ts';
import { type Film, filmOf, storyMsAt } from '../film/film.ts';
import { narrateChanges } from '../film/narrate-changes.ts';
import type { Size } from '../stage/shapes.ts';
import type { Sprite } from '../stage/sprite.ts';
import { play } from '../story/play.ts';
import type { Trace } from '../story/trace.ts';
import type { Route } from './address.ts';
import { drawScene } from './draw-scene.ts';

/** What is shown for a route: its scene, with everything that a visitor broke in it. */
export interface Showing {
  readonly route: Route;
  readonly film: Film;
  /** The same story without numbers, where a scene shows both. */
  readonly twin: Trace | null;
}

/** Plays the story from its beginning, and finds the words for it. */
export async function showingOf(route: Route): Promise<Showing> {
  const { scene, numbers, faults: broken } = route;
  const { isTwin, lines, pace, view, hasSwitch = false } = scene;
  const story = { ...scene.story, numbers, faults: [...scene.story.faults, ...broken], playsOut: broken.length > 0 };
  const trace = await play(story);
  const twin = isTwin ? await play({ ...story, numbers: false }) : null;
  const isAsWritten = broken.length === 0 && numbers;
  const captions = isAsWritten
    ? lines(new EventFinder(trace))
    : narrateChanges(trace, { faults: broken, numbers, hasSwitch });
  return { route, film: filmOf(trace, captions, pace, view.targets.includes('reply')), twin };
}

/** Everything on the stage at a time of the film. */
export function pictureOf({ route, film, twin }: Showing, filmMs: number, size: Size): Sprite[] {
  const { scene, numbers } = route;
  const view = { ...scene.view, notebook: scene.view.notebook && numbers };
  return drawScene({ trace: film.trace, twin, view, storyMs: storyMsAt(film, filmMs), ...size });
}
