import { type ChildProcess, exec, spawn } from 'node:child_process';
import { once } from 'node:events';
import { request } from 'node:http';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { listings } from '@sendonce/test-services/manual';
import { Kafka } from 'kafkajs';
import { expect, it } from 'vitest';

const start = (...args: string[]): ChildProcess =>
  spawn(process.execPath, [
    '--conditions=@sendonce/source',
    join(import.meta.dirname, '../src/program/main.ts'),
    'broker',
    ...args,
  ]);

/** Runs it until the test ends, and reads from its lines where it listens. */
async function running(...args: string[]) {
  const program = start(...args, '--port', '0', '--control', '0');
  const lines = createInterface(program.stdout!)[Symbol.asyncIterator]();
  const lastWordOf = async () => (await lines.next()).value!.split(' ').at(-1)!;
  const [brokers, control] = [(await lastWordOf()).split(','), await lastWordOf()];
  const stop = async (): Promise<number | null> => {
    if (program.exitCode !== null) return program.exitCode;
    program.kill('SIGINT');
    const [code] = (await once(program, 'exit')) as [number | null];
    return code;
  };
  return { brokers, control, stop, [Symbol.asyncDispose]: async () => void (await stop()) };
}

async function sendWithKafkajs(brokers: string[]) {
  const producer = new Kafka({ brokers, requestTimeout: 1_000, logLevel: 0 }).producer();
  await producer.connect();
  await producer.send({ topic: 'payments', messages: [{ value: '12.50' }] });
  return producer;
}

it('a fault injected over HTTP makes kafkajs write twice; Ctrl-C stops the broker even with clients connected', async () => {
  await using program = await running('--topic', 'payments:1');
  const send = (path: string, body?: object) =>
    fetch(`${program.control}${path}`, body && { method: 'POST', body: JSON.stringify(body) });
  expect(await (await send('/faults/lose-reply', { topic: 'payments' })).json()).toEqual({
    fault: 'lose-reply',
    topic: 'payments',
  });
  const producer = await sendWithKafkajs(program.brokers);
  const stored = await (await send('/topics/payments/0')).text();
  expect(stored.trim().split('\n')).toHaveLength(2);
  const events = await (await send('/events')).text();
  expect(
    events
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line).type),
  ).toContain('reply-lost');
  expect(await program.stop()).toBe(0);
  await producer.disconnect();
});

it('every command in the help and the docs works', async () => {
  await using program = await running('--topic', 'payments:1');
  const help = await (await fetch(program.control)).text();
  const page = listings.controlCommands().join('\n');
  const lines = `${page.replaceAll('http://127.0.0.1:9095', program.control)}\n${help}`.split('\n');
  const commands = lines.filter((line) => line.startsWith('curl') && !line.endsWith(program.control));
  expect(commands.length).toBeGreaterThan(10);
  for (const command of commands) {
    const { stdout } = await promisify(exec)(command.replace('curl', 'curl --silent --show-error --fail-with-body'));
    for (const line of stdout.trim().split('\n')) if (line !== '') JSON.parse(line);
  }
  const { stdout: events } = await promisify(exec)(`curl --silent ${program.control}/events`);
  expect(events).toMatch(/broker-paused.*broker-resumed.*broker-killed.*broker-started/s);
});

it('events can be followed', async () => {
  await using program = await running('--topic', 'payments:1');
  const { body } = await fetch(`${program.control}/events?follow`);
  // At once: Node cancels a body that nobody reads when its response is collected.
  const texts = body!.pipeThrough(new TextDecoderStream());
  await fetch(`${program.control}/brokers/1/pause`, { method: 'POST' });
  let reported = '';
  for await (const chunk of texts) {
    reported += chunk;
    if (reported.includes('broker-paused')) break;
  }
  expect(JSON.parse(reported.trim().split('\n').at(-1)!)).toMatchObject({ type: 'broker-paused', brokerId: 1 });
});

it('invalid requests get an error, and web pages are rejected', async () => {
  await using program = await running('--topic', 'payments:1');
  const send = async (path: string, headers: Record<string, string>, body = '') => {
    const requesting = request(`${program.control}${path}`, { method: 'POST', headers }).end(body);
    const [response] = await once(requesting, 'response');
    let text = '';
    for await (const chunk of response) text += chunk;
    return [response.statusCode, text];
  };
  expect(await send('/faults/lose-reply', {}, '{"topik":"payments"}')).toEqual([
    400,
    expect.stringContaining('has no option \\"topik\\"'),
  ]);
  expect(await send('/faults/lose-reply', {}, 'topic=payments')).toEqual([
    400,
    expect.stringContaining('must be JSON'),
  ]);
  expect(await send('/topics/%', {})).toEqual([400, expect.stringContaining('%25')]);
  expect(await send('/faults/inject-error', {}, '{"errorCode":99999}')).toEqual([
    400,
    expect.stringContaining('16-bit'),
  ]);
  expect(await send('/brokers/7/kill', {})).toEqual([400, expect.stringContaining('broker 7 does not exist')]);
  expect(await send('/faults/toString', {})).toEqual([404, expect.stringContaining('faults/lose-reply')]);
  expect(await send('/faults/lose-reply', {}, 'x'.repeat(70_000))).toEqual([400, expect.stringContaining('larger')]);
  for (const headers of [
    { origin: 'https://example.org' },
    { 'sec-fetch-site': 'cross-site' },
    { host: 'example.org' },
  ])
    expect((await send('/brokers/1/kill', headers as Record<string, string>))[0]).toBe(403);
  expect(await (await fetch(`${program.control}/events`)).text()).not.toContain('broker-killed');
});

it('a port in use or an invalid command line ends it with advice', async () => {
  const other = createServer().listen(0, '127.0.0.1');
  await once(other, 'listening');
  const { port } = other.address() as { port: number };
  const outcome = async (...args: string[]) => {
    const program = start(...args);
    let received = '';
    program.stderr!.on('data', (chunk: Buffer) => (received += chunk.toString()));
    const [code] = await once(program, 'close');
    return [code, received];
  };
  expect(await outcome('--port', String(port))).toEqual([
    2,
    `Error: port ${port} on 127.0.0.1 is in use. Choose another, or 0 for a free one.\n`,
  ]);
  expect(await outcome('--port', '0', '--control', String(port))).toEqual([2, expect.stringContaining('--control')]);
  expect(await outcome('--topik', 'payments')).toEqual([
    2,
    "error: unknown option '--topik'\n(Did you mean --topic?)\nAdd --help to list the options.\n",
  ]);
  other.close();
});
