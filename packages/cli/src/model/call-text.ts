import type { RecordedCall } from './sightings.ts';

const outcomes = { succeeded: 'succeeded', failed: 'failed', unknown: 'has no result, and may have had an effect' };

/** What follows the call's name and time. */
export const callText = ({ outcome, isUnsettled }: RecordedCall): string =>
  `${outcomes[outcome]}${isUnsettled ? '; unsettled, since the handler committed without its result' : ''}`;
