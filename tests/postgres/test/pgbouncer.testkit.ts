/** Opens a pool with one connection to a database of `useDatabases`, through a new PgBouncer that runs `connectQuery` on its own connections. */
export async function poolBehindPgBouncer({ server, name, connect }, connectQuery) {
  const url = new URL(await server.startPgBouncer('transaction', connectQuery));
  return connect({ max: 1, connectionString: Object.assign(url, { pathname: `/${name}` }).href });
}
