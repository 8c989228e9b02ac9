// Decides how an advised command names its database. `migrate` runs as the owner of the tables, whereas the running command has often been
// given the service's role in order to check it. So `migrate` gets the same database, but never the same credentials.

import type { Environment } from '../command-line/connection.ts';
import { variableOf } from '../databases/drivers.ts';
import { shellWord } from '../model/key-text.ts';
import { isSecret } from './command-line.ts';

/** These parameters of a URL say where the server is and how to trust it. The others may be credentials. */
const addressParameters = ['host', 'port', 'ssl', 'sslmode', 'sslrootcert'];

/** Returns the flag for a command that can run as the same role. */
export function sameRoleFlag(url: string): string {
  return `--postgres ${isSecret('postgres', url) ? (templateOf(url) ?? 'URL') : shellWord(url)}`;
}

interface Fallbacks {
  readonly environment: Environment;
  /** Whether the advice has a `--config` with a database, which takes precedence over the environment. */
  readonly isConfigured: boolean;
  /** Whether the variables may come from `--env-file`, so that the shell does not have them. */
  readonly hasEnvFile: boolean;
}

/** Returns the flag, if any is needed, for a command that must run as the owner in the database of `url`. */
export function ownerFlags(url: string, { environment, isConfigured, hasEnvFile }: Fallbacks): string[] {
  const [variable, host, port, database] = ['DATABASE_URL', 'PGHOST', 'PGPORT', 'PGDATABASE'].map((name) =>
    variableOf(environment, name),
  );
  const place = placeOf(url);
  if (place !== null && place === placeOf(variable ?? `postgres://${host}:${port ?? ''}/${database}`)) {
    if (!isConfigured) return [];
    if (variable !== undefined && !hasEnvFile) return ['--postgres $DATABASE_URL'];
  }
  return [`--postgres ${templateOf(url, 'OWNER') ?? 'OWNER_URL'}`];
}

/** Returns `null` unless the URL names its database. Without a name, the database depends on the role. */
function parsed(text: string): URL | null {
  const url = URL.parse(text);
  // An `@` after the host is the end of a password that was not escaped, of which the host and the path are then parts.
  const isClear = url?.host && url.pathname.length > 1 && !`${url.pathname}${url.search}${url.hash}`.includes('@');
  return isClear ? url : null;
}

function placeOf(text: string): string | null {
  const url = parsed(text);
  if (url === null) return null;
  const { searchParams, hostname, port, pathname } = url;
  return `${searchParams.get('host') ?? hostname}:${searchParams.get('port') ?? (port || 5432)}${pathname}`;
}

/** Returns the URL as a shell word, with a placeholder for its password, and with `user` if that is given. */
function templateOf(text: string, user?: string): string | null {
  const url = parsed(text);
  if (url === null) return null;
  url.username = user ?? url.searchParams.get('user') ?? url.username;
  if (isSecret('postgres', text)) url.password = 'PASSWORD';
  url.search = String(new URLSearchParams([...url.searchParams].filter(([name]) => addressParameters.includes(name))));
  url.hash = '';
  return shellWord(url.href);
}
