import { send } from '../commands/send.ts';
import { makeDue } from '../databases/outbox.ts';
import type { Addresses } from '../dev/messages.ts';
import type { Sources } from '../reports/sources.ts';
import { Refusal } from '../ui/guard.ts';
import { type Change, required, type Settings } from '../ui/routes.ts';
import type { RouteRequest, Routes } from '../ui/server.ts';

/**
 * Returns the routes that only the page of `sendonce dev` has. `ui --allow-changes` has never meant that whoever has the URL can invent
 * events. `defined` may gain topics later.
 */
export function devRoutesOf(sources: Sources, defined: Addresses['defined']): Routes {
  const settings = async (): Promise<Settings> => ({
    allowsChanges: true,
    dev: { types: Object.fromEntries(Object.entries(defined).map(([topic, { place }]) => [topic, place.types])) },
  });

  const sendEvent = async ({ query, body, signal }: RouteRequest): Promise<Change> => {
    const names = ['type', 'key', 'again', 'duplicate'].filter((name) => query.get(name));
    const flags = Object.fromEntries(names.map((name) => [name, query.get(name)!]));
    const value = (flags.again ?? flags.duplicate) === undefined ? Buffer.from(body) : undefined;
    const session = { ...sources.session, defined, interrupt: signal };
    const { lines } = await send(required(query, 'topic'), value, flags, {}, session);
    return { message: lines.join(' ') };
  };

  const runNow = async ({ query, body }: RouteRequest): Promise<Change> => {
    const name = required(query, 'database');
    const database = sources.databases.find((each) => each.name === name);
    const selector = { idempotencyKey: Buffer.from(body), topic: query.get('topic') ?? undefined };
    if (database === undefined || (await makeDue(database, selector)) === null)
      throw new Refusal(409, 'The event is no longer waiting.');
    return { message: `The event ${body} is due now.` };
  };

  return new Map(
    Object.entries({ 'GET api/settings': settings, 'POST api/send': sendEvent, 'POST api/run-now': runNow }),
  );
}
