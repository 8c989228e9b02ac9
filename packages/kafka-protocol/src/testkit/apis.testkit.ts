import * as protocol from '../index.ts';
import type { Api } from '../wire/api.ts';

/** Every table of the package. */
export const apis: readonly Api[] = Object.values<unknown>(protocol).filter((each) => each instanceof protocol.Api);

/** And of those that travel in the bytes of others, or lie in the logs of coordinators. */
export const embeddedMessages: readonly protocol.EmbeddedMessage[] = Object.values<unknown>(protocol).filter(
  (each) => each instanceof protocol.EmbeddedMessage,
);

export const versionsOf = ({ versions: { min, max } }: Api | protocol.EmbeddedMessage): number[] =>
  Array.from({ length: max - min + 1 }, (_, index) => min + index);
