/**
 * Finds a handler's write through a driver that announces nothing, such as postgres.js 3 or a bundled copy of `pg`. Such a driver opens a socket
 * whose first message names the bed's database, and writes to it in the async context of the code that has made the query.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { channel, subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';
import { isSocketOfPg, type Run } from '@sendonce/postgres';
import { reportChange, testedCaller } from './changed-rows.ts';
import { Conversation } from './conversation.ts';

/** A request for TLS, which may precede the start-up message, has this length. */
const tlsRequestBytes = 8;
/** Marks a socket's listeners, and what they start. Their async context is that of the socket's opener, whoever they are working for. */
const inListener = new AsyncLocalStorage<true>();
/** Marks postgres.js 4 while it connects, since `postgres-js.ts` watches that. */
const inPostgresJs = new AsyncLocalStorage<true>();
const postgresJsConnects = channel('tracing:postgres:connect:start');

/** Watches the sockets that are opened to the database from now on. Returns a function that ends this for further sockets. */
export function watchSockets(database: string): () => void {
  const onSocket = (message: unknown): void => {
    if (!inPostgresJs.getStore()) awaitStartUp((message as { socket: Socket }).socket, database);
  };
  postgresJsConnects.bindStore(inPostgresJs, () => true);
  subscribe('net.client.socket', onSocket);
  return () => void unsubscribe('net.client.socket', onSocket);
}

/** Lets `listener` see each chunk before the socket writes it. */
function beforeWrite(socket: Socket, listener: (chunk: Uint8Array) => void): void {
  const write = socket.write;
  socket.write = function (this: Socket, ...args: unknown[]): boolean {
    if (ArrayBuffer.isView(args[0])) listener(args[0] as Uint8Array);
    return Reflect.apply(write, this, args);
  };
}

function awaitStartUp(socket: Socket, database: string): void {
  const opener = inListener.getStore() ? null : testedCaller();
  let onChunk = (chunk: Uint8Array): void => {
    if (chunk.length === tlsRequestBytes) return;
    const isStartUp = Buffer.from(chunk).includes(`\0database\0${database}\0`);
    onChunk = isStartUp && !isSocketOfPg(socket) ? follow(socket, database, opener) : () => {};
  };
  // `connect`, which is running now, would undo a replacement of `write`.
  socket.prependOnceListener('connect', () => beforeWrite(socket, (chunk) => onChunk(chunk)));
}

/** Returns the listener for the socket's later writes. */
function follow(socket: Socket, database: string, opener: Run | null): (chunk: Uint8Array) => void {
  const address = { database, host: socket.remoteAddress, port: socket.remotePort };
  const conversation = new Conversation(opener, (run, statement) => reportChange(run, address, statement, () => null));
  const emit = socket.emit;
  socket.emit = function (this: Socket, ...args: unknown[]): boolean {
    if (isSocketOfPg(socket)) return Reflect.apply(emit, this, args);
    if (args[0] === 'data') conversation.received(args[1] as Uint8Array);
    return inListener.run(true, () => Reflect.apply(emit, this, args));
  };
  return (chunk) => {
    if (!isSocketOfPg(socket)) conversation.sent(chunk, inListener.getStore() ? undefined : testedCaller());
  };
}
