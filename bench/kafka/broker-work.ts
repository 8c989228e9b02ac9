import { closeSync, globSync, openSync, readFileSync, readSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { batchHeaderBytes, batchLengthOverheadBytes, headerAt } from '@sendonce/kafka-protocol/record-batch';

const ticksPerSecond = 100; // USER_HZ of Linux

/** CPU time that processes have used so far. */
export function cpuSeconds(pids: readonly number[]): number {
  let ticks = 0;
  for (const pid of pids) {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    ticks += Number(fields[11]) + Number(fields[12]); // utime, stime
  }
  return ticks / ticksPerSecond;
}

/** Counts batches in the log files of a broker that has every partition of the topic, so that it works for any client. */
export class BatchCounter {
  readonly #pattern: string;
  readonly #positions = new Map<string, number>();

  constructor(logDir: string, topic: string) {
    this.#pattern = join(logDir, `${topic}-*`, '*.log');
  }

  /** Describes the batches that were appended since the last call. */
  sinceLastCall(): { readonly recordsPerBatch: number; readonly logBytesPerRecord: number } {
    const header = Buffer.alloc(batchHeaderBytes);
    let batches = 0;
    let records = 0;
    let bytes = 0;
    for (const file of globSync(this.#pattern)) {
      const { size } = statSync(file);
      const descriptor = openSync(file, 'r');
      let position = this.#positions.get(file) ?? 0;
      bytes += size - position;
      for (; position < size; position += batchLengthOverheadBytes + header.readInt32BE(headerAt.batchLength)) {
        readSync(descriptor, header, { position });
        batches++;
        records += header.readInt32BE(headerAt.lastOffsetDelta) + 1;
      }
      closeSync(descriptor);
      this.#positions.set(file, position);
    }
    return { recordsPerBatch: records / batches, logBytesPerRecord: bytes / records };
  }
}
