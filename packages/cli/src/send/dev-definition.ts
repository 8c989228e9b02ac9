import { definedIn, isEdited, reload } from '../dev/definitions.ts';
import type { Defined } from '../model/defined.ts';
import type { Session } from '../model/session.ts';
import { refuse } from './refusal.ts';

/**
 * Returns where the `sendonce dev` in use has a topic's definition, also if that was added a moment ago.
 * @throws {ConfigError} if a module that may have it cannot be loaded.
 */
export async function devDefinitionOf(topic: string, session: Session): Promise<Defined | null> {
  const { defined = {}, devConfigs = [], interrupt } = session;
  if (Object.hasOwn(defined, topic)) return defined[topic]!;
  // A module may have failed for lack of a file, which then has no version.
  const stale = devConfigs.filter((config) => config.error !== undefined || isEdited(config));
  if (stale.length > 0) session.onProgress('Loading --config');
  const configs = await Promise.all(stale.map((config) => reload(config, interrupt)));
  const found = configs.map(definedIn).find((each) => Object.hasOwn(each, topic));
  if (found !== undefined) return found[topic]!;
  const error = configs.find((config) => config.error !== undefined)?.error;
  return error === undefined ? null : refuse(`${error}. Correct that first, since the module may define ${topic}.`);
}
