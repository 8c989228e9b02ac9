import fs, { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { platformRuntime } from '@sendonce/foundation';
import { initProducerId } from '@sendonce/kafka-protocol';
import { ConfigResourceTypes } from 'kafkajs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { kafkaOf, killedCopyOf, newJournalPath, Run } from './dev-broker.testkit.ts';
import { startDevBroker } from './dev-broker.ts';
import { firstLine } from './journal-file.ts';

describe('after a restart of the development broker', () => {
  it('has the IDs, configs, records and offsets that it had acknowledged, also after a second one', async () => {
    const file = newJournalPath();
    await using first = await Run.start(file);
    await first.create('orders', 1, { 'max.message.bytes': '5000' });
    await first.admin.createPartitions({ topicPartitions: [{ topic: 'orders', count: 3 }] });
    const resource = { type: ConfigResourceTypes.TOPIC, name: 'orders' };
    const configEntries = [{ name: 'max.message.bytes', value: '7000' }];
    await first.admin.alterConfigs({ validateOnly: false, resources: [{ ...resource, configEntries }] });
    await first.send('orders', { value: 'a', count: 2 });
    await first.commit('billing', 'orders', 1);
    const { clusterId, topicId } = await first.describe('orders');

    const copy = killedCopyOf(file);
    for (const end of [2, 3]) {
      await using run = await Run.start(copy);
      expect(run.broker.clusterId).toBe(clusterId);
      expect(await run.describe('orders')).toMatchObject({ clusterId, topicId, partitions: { length: 3 } });
      const resources = [{ ...resource, configNames: ['max.message.bytes'] }];
      const described = await run.admin.describeConfigs({ includeSynonyms: false, resources });
      expect(described.resources[0]!.configEntries[0]!.configValue).toBe('7000');
      expect(await run.committed('billing', 'orders')).toBe(1);
      expect(await run.send('orders', { value: 'b' })).toBe(end);
      expect((await run.read('orders')).records).toEqual(['0:a', '1:a', '2:b', '3:b'].slice(0, end + 1));
    }
  });

  it('has another cluster ID without its journal', async () => {
    await using one = await startDevBroker({ file: newJournalPath(), port: 0 });
    await using other = await startDevBroker({ file: newJournalPath(), port: 0 });
    expect(one.clusterId).not.toBe(other.clusterId);
  });

  it('does not bring back deleted topics and records', async () => {
    const file = newJournalPath();
    {
      await using run = await Run.start(file);
      for (const topic of ['gone', 'again', 'cut', 'emptied']) {
        await run.create(topic);
        await run.send(topic, { count: 3 });
      }
      await run.commit('billing', 'again', 3);
      // kafkajs deletes records only in topics whose metadata it has.
      for (const topic of ['cut', 'emptied']) await run.bounds(topic);
      await run.admin.deleteTopicRecords({ topic: 'cut', partitions: [{ partition: 0, offset: '2' }] });
      await run.admin.deleteTopicRecords({ topic: 'emptied', partitions: [{ partition: 0, offset: '3' }] });
      await run.admin.deleteTopics({ topics: ['gone', 'again'] });
      await run.create('again');
    }
    for (const _ of ['appended', 'rewritten']) {
      await using run = await Run.start(file);
      expect(await run.admin.listTopics()).not.toContain('gone');
      expect([await run.bounds('again'), await run.committed('billing', 'again')]).toEqual([[0, 0], -1]);
      expect(await run.bounds('cut')).toEqual([2, 3]);
      expect(await run.bounds('emptied')).toEqual([3, 3]);
    }
  });

  it('keeps the gaps of a compacted topic', async () => {
    const file = newJournalPath();
    // Each write of the journal then replaces it, with what compaction has left.
    const keptBytes = 4_000;
    let nowMs = Date.now();
    const runtime = { ...platformRuntime, wallClockMs: () => nowMs };
    let before: string[];
    {
      await using run = await Run.start(file, { keptBytes, runtime });
      await run.create('state', 1, {
        'cleanup.policy': 'compact',
        'segment.ms': '1',
        'min.cleanable.dirty.ratio': '0',
      });
      for (const key of ['kept', ...Array<string>(20).fill('changed')]) {
        nowMs += 10;
        await run.send('state', { records: [{ key, value: key }] });
      }
      before = (await run.read('state')).records;
    }
    expect(before).toEqual(['0:kept', '19:changed', '20:changed']);
    await using run = await Run.start(file);
    const { records } = await run.read('state');
    expect(records).toEqual(expect.arrayContaining(before));
    expect(records).not.toContain('1:changed');
    expect(await run.send('state', { records: [{ key: 'new', value: 'new' }] })).toBe(21);
  });

  it('recognises a resent batch, and gives a new producer a new ID', async () => {
    const file = newJournalPath();
    const newId = async ({ raw }: Run): Promise<bigint> =>
      (await raw.request(initProducerId, 4, { transactionalId: null, transactionTimeoutMs: 1_000 })).producerId;
    await using first = await Run.start(file);
    await first.create('orders');
    const producerId = await newId(first);
    const batch = { producerId, timestampMs: Date.now() };
    await first.send('orders', batch);

    await using second = await Run.start(killedCopyOf(file));
    expect(await second.send('orders', batch)).toBe(0);
    expect(await second.send('orders', { ...batch, producerId: await newId(second) })).toBe(1);
  });

  it('keeps a transaction open, until its producer’s successor aborts it', async () => {
    const file = newJournalPath();
    const begin = async ({ broker }: Run, value: string) => {
      const producer = kafkaOf(broker).producer({ transactionalId: 'shop', idempotent: true });
      await producer.connect();
      const transaction = await producer.transaction();
      await transaction.send({ topic: 'orders', messages: [{ value }] });
      return { transaction, [Symbol.asyncDispose]: () => producer.disconnect() };
    };
    await using first = await Run.start(file);
    await first.create('orders');
    await using _open = await begin(first, 'open');

    await using second = await Run.start(killedCopyOf(file));
    expect((await second.read('orders')).records).toEqual([]);
    await using next = await begin(second, 'committed');
    await next.transaction.commit();
    expect(await second.read('orders')).toMatchObject({ records: ['0:open', '2:committed'], abortedAt: [0] });
  });

  it('has its unread events and its offsets after a long holiday, whatever retention.ms says', async () => {
    const file = newJournalPath();
    {
      await using run = await Run.start(file);
      await run.create('orders', 1, { 'retention.ms': '604800000' });
      await run.send('orders', { count: 2, timestampMs: Date.now() });
      await run.commit('billing', 'orders', 1);
    }
    let aheadMs = 100 * 86_400_000;
    const wallClockMs = (): number => Date.now() + aheadMs;
    const runtime = { ...platformRuntime, wallClockMs, monotonicMs: wallClockMs };
    await using broker = await startDevBroker({ file, port: 0, runtime });
    // The periodic check for retention is due.
    aheadMs += 3_600_000;
    await using run = new Run(broker);
    await run.send('orders', { timestampMs: wallClockMs() });
    expect((await run.read('orders')).records).toHaveLength(3);
    expect(await run.committed('billing', 'orders')).toBe(1);
  });
});

describe('a journal that is not whole', () => {
  async function journalOfTwoEvents() {
    const file = newJournalPath();
    await using run = await Run.start(file);
    await run.create('orders');
    await run.send('orders', { value: 'first' });
    const lastFrameAt = statSync(file).size;
    const earlierEnd = readFileSync(`${file}.end`);
    await run.send('orders', { value: 'second' });
    return { file, lastFrameAt, earlierEnd, bytes: readFileSync(file) };
  }

  async function expectRefusal(file: string, bytes: Buffer, message: RegExp): Promise<void> {
    writeFileSync(file, bytes);
    await expect(startDevBroker({ file, port: 0 })).rejects.toMatchObject({
      code: 'DEV_JOURNAL',
      message: expect.stringMatching(message),
    });
    expect(readFileSync(file).equals(bytes)).toBe(true);
    expect(existsSync(`${file}.new`)).toBe(false);
  }

  it('loses only a last frame that a kill has cut short', async () => {
    const { file, lastFrameAt, earlierEnd, bytes } = await journalOfTwoEvents();
    for (const length of [lastFrameAt + 5, lastFrameAt + 12, bytes.length - 1]) {
      writeFileSync(file, bytes.subarray(0, length));
      writeFileSync(`${file}.end`, earlierEnd);
      await using run = await Run.start(file);
      await run.send('orders', { value: 'next' });
      await using later = await Run.start(killedCopyOf(file));
      expect((await later.read('orders')).records).toEqual(['0:first', '1:next']);
    }
  });

  const lostEnd = /has lost its end.*left unchanged.*sendonce dev --reset/;

  it('is refused wherever it is cut, whether that loses events, commits or topics', async () => {
    const file = newJournalPath();
    {
      await using run = await Run.start(file);
      await run.create('orders');
      await run.send('orders', { value: 'first' });
      await run.commit('billing', 'orders', 1);
      await run.create('mails');
    }
    const bytes = readFileSync(file);
    const headBytes = 12;
    const endOfFrame = (at: number): number => at + headBytes + bytes.readUInt32BE(at);
    for (let at = endOfFrame(firstLine.length); at < bytes.length; at = endOfFrame(at))
      for (const length of [at, at + 5, endOfFrame(at) - 1])
        await expectRefusal(file, bytes.subarray(0, length), lostEnd);
    writeFileSync(file, bytes);
    await using run = await Run.start(file);
    expect(await run.committed('billing', 'orders')).toBe(1);
  });

  it('is refused if it is a longer file from before a rewrite or a start, or is missing', async () => {
    const file = newJournalPath();
    const copies: Buffer[] = [];
    for (const topic of ['first', 'second']) {
      await using run = await Run.start(file, { keptBytes: 10_000 });
      await run.create(topic);
      await run.send(topic, { value: 'x'.repeat(8_000) });
      copies.push(readFileSync(file));
      await run.admin.deleteTopics({ topics: [topic] });
      await run.create(topic);
      await run.send(topic, { value: 'x'.repeat(7_000) });
      await run.admin.deleteTopics({ topics: [topic] });
    }
    expect(statSync(file).size).toBeLessThan(copies[1]!.length);
    for (const copy of copies) await expectRefusal(file, copy, lostEnd);
    rmSync(file);
    await expect(startDevBroker({ file, port: 0 })).rejects.toThrow(/is missing.*sendonce dev --reset/);
  });

  it('opens whole if the note of its end is behind, damaged or of another journal', async () => {
    const { file, earlierEnd, bytes } = await journalOfTwoEvents();
    const other = newJournalPath();
    for (const _ of [1, 2]) await (await startDevBroker({ file: other, port: 0 }))[Symbol.asyncDispose]();
    for (const note of [earlierEnd, '', 'null', Buffer.alloc(128), readFileSync(`${other}.end`)]) {
      writeFileSync(file, bytes);
      writeFileSync(`${file}.end`, note);
      await using run = await Run.start(file);
      expect((await run.read('orders')).records).toEqual(['0:first', '1:second']);
    }
  });

  it('has all that was acknowledged after a power cut, which leaves only what was synced', async () => {
    const file = newJournalPath();
    const synced = new Map<number, number>();
    let namedInode = 0;
    const sync = (descriptor: number): void => {
      const stats = fs.fstatSync(descriptor);
      if (stats.isDirectory()) namedInode = statSync(file).ino;
      else synced.set(stats.ino, stats.size);
    };
    const spies = [vi.spyOn(fs, 'fsyncSync'), vi.spyOn(fs, 'fdatasyncSync')];
    for (const spy of spies) spy.mockImplementation(sync);
    syncBuiltinESMExports();
    onTestFinished(() => {
      for (const spy of spies) spy.mockRestore();
      syncBuiltinESMExports();
    });
    await using run = await Run.start(file, { keptBytes: 10_000 });
    for (const step of [
      () => run.create('orders'),
      () => run.send('orders', { value: 'first' }),
      () => run.commit('billing', 'orders', 1),
      () => run.send('orders', { value: 'rewrites'.repeat(3_000) }),
      () => run.admin.createPartitions({ topicPartitions: [{ topic: 'orders', count: 2 }] }),
    ]) {
      await step();
      const { ino, size } = statSync(file);
      expect([namedInode, synced.get(ino)]).toEqual([ino, size]);
    }
  });

  it('is refused and left alone, whichever byte is damaged', async () => {
    const { file, bytes } = await journalOfTwoEvents();
    for (let at = 0; at < bytes.length; at++) {
      const damaged = Buffer.from(bytes);
      damaged[at]! ^= 0x40;
      await expectRefusal(file, damaged, /is damaged at byte \d+.*left unchanged.*sendonce dev --reset/);
    }
  });

  it('is refused if it is empty, ends in zeros or is from a later release', async () => {
    const { file, bytes } = await journalOfTwoEvents();
    await expectRefusal(file, Buffer.alloc(0), /damaged at byte 0/);
    await expectRefusal(file, Buffer.from('sendonce journal 1\n'), /damaged at byte 19/);
    await expectRefusal(file, Buffer.concat([bytes, Buffer.alloc(100)]), /damaged/);
    await expectRefusal(file, Buffer.from('sendonce journal 2\n…'), /format 2.*Upgrade sendonce/);
  });
});

describe('a development broker that cannot run', () => {
  it('leaves the journal alone if its port is taken', async () => {
    const file = newJournalPath();
    await using run = await Run.start(file);
    const port = Number(run.broker.brokers.split(':')[1]);
    await expect(startDevBroker({ file, port })).rejects.toMatchObject({ fields: expect.arrayContaining(['port']) });
    await run.create('orders');
    await using next = await Run.start(killedCopyOf(file));
    expect(await next.admin.listTopics()).toContain('orders');
  });

  it('says so if it cannot create the journal', async () => {
    await expect(startDevBroker({ file: `${newJournalPath()}/missing/kafka`, port: 0 })).rejects.toThrow(
      /cannot write its journal.*ENOENT/,
    );
  });

  it('acknowledges nothing more once a write has failed', async () => {
    const file = newJournalPath();
    await using run = await Run.start(file, { keptBytes: 10_000 });
    await run.create('orders');
    mkdirSync(`${file}.new`);
    const sent = run.send('orders', { value: 'x'.repeat(20_000) });
    expect(await Promise.race([sent, run.raw.closed.then(() => 'closed')])).toBe('closed');
    expect(await run.broker.failure).toMatchObject({ code: 'DEV_JOURNAL', message: expect.stringContaining('EISDIR') });
  });
});
