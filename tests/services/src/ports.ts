import { createServer } from 'node:net';

// Below the range that systems hand out to outgoing connections, so that no client takes a port between our look and the
// service's start.
const lowestPort = 20_000;
const portsEach = 600;
const shares = 20;
const maxTries = 200;

const handedOut = new Set<number>();

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}

/**
 * Test files that run at the same time have a share of the ports each: between our look and the service's start, and while a broker that was
 * killed is down, its port looks free to the others.
 */
function lowestOfOurs(): number {
  const worker = Number(process.env.VITEST_POOL_ID ?? 0);
  return lowestPort + (worker % shares) * portsEach;
}

/** `count` loopback ports that nobody listens on, and that this process has not handed out before. */
export async function pickPorts(count: number): Promise<number[]> {
  const lowest = lowestOfOurs();
  const ports: number[] = [];
  for (let tries = 0; ports.length < count; tries++) {
    if (tries === maxTries * count)
      throw new Error(`No ${count} free ports between ${lowest} and ${lowest + portsEach}.`);
    const port = lowest + Math.floor(Math.random() * portsEach);
    if (handedOut.has(port)) continue;
    // Reserved before the probe, during which another call may draw the same port.
    handedOut.add(port);
    if (await isFree(port)) ports.push(port);
    else handedOut.delete(port);
  }
  return ports;
}
