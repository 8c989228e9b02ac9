import { connect } from 'node:net';

/** Sends `request` to a loopback port; whether the first bytes of the response are `expected`. */
function respondsWith(port: number, request: Buffer, expected: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port });
    const settle = (isExpected: boolean) => {
      socket.destroy();
      resolve(isExpected);
    };
    socket.setTimeout(2_000, () => settle(false));
    socket.once('connect', () => socket.write(request));
    socket.once('data', (data) => settle(data.toString('latin1').startsWith(expected)));
    socket.once('error', () => settle(false));
    socket.once('close', () => settle(false));
  });
}

/** Whether PostgreSQL, or PgBouncer, lets someone in: it sends an `R` in response to the first message, and an `E` while it starts. */
export function postgresIsReady(port: number): Promise<boolean> {
  const parameters = Buffer.from('user\0postgres\0database\0postgres\0\0');
  const head = Buffer.alloc(8);
  head.writeInt32BE(head.length + parameters.length, 0);
  head.writeInt32BE(196_608, 4);
  return respondsWith(port, Buffer.concat([head, parameters]), 'R');
}

/** The command is sent as an array, because twemproxy takes no inline commands. */
export function redisIsReady(port: number): Promise<boolean> {
  return respondsWith(port, Buffer.from('*1\r\n$4\r\nPING\r\n'), '+PONG');
}

/** MariaDB speaks first, once it has started. */
export function mariadbIsReady(port: number): Promise<boolean> {
  return respondsWith(port, Buffer.alloc(0), '');
}
