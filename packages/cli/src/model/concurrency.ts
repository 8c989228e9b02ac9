/** How many partitions or groups are read at once. */
const concurrentReads = 8;

/** Like `Promise.all(items.map(work))`, with at most `concurrentReads` running. It starts no more after a rejection. */
export async function mapConcurrently<T, R>(items: readonly T[], work: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  let next = 0;
  const worker = async (): Promise<void> => {
    try {
      for (let index = next++; index < items.length; index = next++) results[index] = await work(items[index]!);
    } finally {
      next = items.length;
    }
  };
  await Promise.all(Array.from({ length: concurrentReads }, worker));
  return results;
}
