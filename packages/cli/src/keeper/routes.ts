import { send } from '../commands/send.ts';
import { makeDue } from '../databases/outbox.ts';
import { clauseOf } from '../model/error-clause.ts';
import { isInvalidInput } from '../model/session.ts';
import type { Sources } from '../reports/sources.ts';
import { Refusal } from '../ui/guard.ts';
import { type Change, required, type Settings } from '../ui/routes.ts';
import type { RouteRequest, Routes } from '../ui/server.ts';
import type { Definitions } from './definitions.ts';

/** The form has a list where `send` has a flag. */
function inFormTerms(error: unknown): never {
  if (!isInvalidInput(error)) throw error;
  const text = clauseOf(error)
    .replace(/^Set --type, or (the field .*?), to one of/, 'Choose a type in the list, or set $1 to one of')
    .replace(/^Set --type to one of/, 'Choose a type in the list:')
    .replace(/^--type needs/, 'A type from the list needs');
  throw new Refusal(400, text);
}

/**
 * Returns the routes that only the page of `sendonce dev` has. `ui --allow-changes` has never meant that whoever has the URL can invent
 * events.
 */
export function devRoutesOf(sources: Sources, definitions: Definitions): Routes {
  const { defined } = definitions;
  const settings = async (): Promise<Settings> => {
    definitions.refresh();
    const types = Object.fromEntries(Object.entries(defined).map(([topic, { place }]) => [topic, place.types]));
    return { allowsChanges: true, dev: { types } };
  };

  const sendEvent = async ({ query, body, signal }: RouteRequest): Promise<Change> => {
    const names = ['type', 'key', 'again', 'duplicate'].filter((name) => query.get(name));
    const flags = Object.fromEntries(names.map((name) => [name, query.get(name)!]));
    const value = (flags.again ?? flags.duplicate) === undefined ? Buffer.from(body) : undefined;
    const session = {
      ...sources.session,
      defined,
      devConfigs: definitions.configs,
      interrupt: signal,
    };
    const { lines } = await send(required(query, 'topic'), value, flags, session).catch(inFormTerms);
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
