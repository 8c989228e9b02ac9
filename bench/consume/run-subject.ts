/**
 * One client in a process: `run-subject.ts CLIENT SETUP_AS_JSON SECONDS`. Prints what its best half second was, as JSON, and ends. With 0 seconds it
 * runs until it is killed, and prints the value of each message, a line each.
 */
import { type ConsumeSetup, subjects } from './subjects.ts';

const [name = '', setup = '', seconds = ''] = process.argv.slice(2);
const start = subjects[name];
if (start === undefined) throw new Error(`There is no client ${name}.`);

let messages = 0;
let bytes = 0;
const count = (value: Uint8Array | null) => {
  messages++;
  bytes += value?.length ?? 0;
};
const print = (value: Uint8Array | null) => void process.stdout.write(`${Buffer.from(value!).toString()}\n`);
await start(JSON.parse(setup) as ConsumeSetup, seconds === '0' ? print : count);
const pause = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));
if (seconds === '0') await new Promise(() => {});
while (messages === 0) await pause(5);

const windowMs = 500;
let best = { messagesPerSecond: 0, cpuNsPerMessage: 0 };
// By the clock: a client that lets no timer run has longer windows.
const endMs = performance.now() + Number(seconds) * 1_000;
while (performance.now() < endMs) {
  const [before, startedMs, cpu] = [messages, performance.now(), process.cpuUsage()];
  await pause(windowMs);
  const { user, system } = process.cpuUsage(cpu);
  const handled = messages - before;
  const messagesPerSecond = Math.round((1_000 * handled) / (performance.now() - startedMs));
  if (messagesPerSecond > best.messagesPerSecond)
    best = { messagesPerSecond, cpuNsPerMessage: Math.round((1_000 * (user + system)) / handled) };
}
console.log(JSON.stringify({ ...best, messages, bytes, rssMiB: Math.round(process.resourceUsage().maxRSS / 1024) }));
process.exit(0);
