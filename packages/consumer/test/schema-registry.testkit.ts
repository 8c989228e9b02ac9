import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';

/** How the registry responds to every request: normally, without schemas, by closing the connection before or in the body, as to a wrong path, or as a proxy with this status. */
export type RegistryState = 'up' | 'loading' | 'reset' | 'cut' | 'wrong-path' | number;

export interface RegistryMock extends AsyncDisposable {
  readonly host: string;
  state: RegistryState;
}

/** Serves `GET /schemas/ids/{id}` of the Confluent Schema Registry API on loopback. */
export async function startRegistry(schemas: Readonly<Record<number, object>>): Promise<RegistryMock> {
  const server = createServer((request, response) => {
    const { state } = mock;
    if (state === 'reset') return void request.socket.destroy();
    if (state === 'cut') return void response.writeHead(200).write('{"sch', () => request.socket.destroy());
    if (state === 'wrong-path') {
      response.writeHead(404, { 'content-type': 'application/json' });
      return void response.end('{"error_code":404,"message":"HTTP 404 Not Found"}');
    }
    if (typeof state === 'number') return void response.writeHead(state).end('no healthy upstream');
    const id = Number(request.url?.split('/').at(-1));
    const schema = state === 'up' && schemas[id];
    const body = schema ? { schema: JSON.stringify(schema) } : { error_code: 40403, message: `Schema ${id} not found` };
    response.writeHead(schema ? 200 : 404, { 'content-type': 'application/vnd.schemaregistry.v1+json' });
    response.end(JSON.stringify(body));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const mock: RegistryMock = {
    host: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    state: 'up',
    [Symbol.asyncDispose]: async () => {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
  return mock;
}
