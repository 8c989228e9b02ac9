import { type Film, filmMsAt } from './film.ts';

/** How far into a sentence one sees best what it speaks of. */
const share = 0.45;
const apartMsAtLeast = 350;

/**
 * Moments at which the film can stand still and still show everything, for reduced motion. On the film's clock.
 *
 * @param isBreakable Whether the visitor may drop messages in flight: then there is a moment for each flight.
 */
export function stillsOf(film: Film, isBreakable: boolean): number[] {
  const { startsMs, lengthMs, trace } = film;
  const ofLines = startsMs.map((startMs, index) => startMs + ((startsMs[index + 1] ?? lengthMs) - startMs) * share);
  const ofFlights = trace.flights.map(({ leavesMs, arrivesMs }) => filmMsAt(film, (leavesMs + arrivesMs) / 2));
  const stills = isBreakable ? [...ofLines, ...ofFlights].sort((one, other) => one - other) : ofLines;
  return [...stills.filter((ms, index) => index === 0 || ms - stills[index - 1]! > apartMsAtLeast), lengthMs];
}
