import { once } from 'node:events';
import type { Surroundings } from '../command-line/surroundings.ts';
import { jsonLine } from '../dead-letters/format.ts';
import type { Session } from '../model/session.ts';
import { openSources, type SourceFlags } from '../reports/sources.ts';
import { routesOf } from '../ui/routes.ts';
import { servePage } from '../ui/server.ts';
import { ChangesByCommand } from './ui-changes.ts';

export interface UiFlags extends SourceFlags {
  readonly allowChanges?: boolean;
  readonly port?: number;
  readonly json?: boolean;
}

/** Serves the page until it is interrupted, whether or not Kafka and Postgres can be reached. */
export async function ui(flags: UiFlags, session: Session, { stdout, interrupt }: Surroundings): Promise<void> {
  await using sources = await openSources(flags, session);
  await using changes = flags.allowChanges ? new ChangesByCommand(sources, flags, interrupt) : null;
  await using server = await servePage(routesOf(sources, changes), flags.port ?? 0);
  const mode = changes
    ? 'Whoever has this URL can retry, replay, discard, skip and settle.'
    : 'It is read-only without --allow-changes.';
  stdout.write(
    flags.json ? `${jsonLine({ url: server.url })}\n` : `Open ${server.url}\n${mode} Stop it with Ctrl-C.\n`,
  );
  if (!interrupt.aborted) await once(interrupt, 'abort');
}
