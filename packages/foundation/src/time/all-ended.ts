/** As `Promise.all`, but none is still running when the first failure in the list is reported. */
export async function allEnded<T>(promises: readonly T[]): Promise<Awaited<T>[]> {
  return (await Promise.allSettled(promises)).map((result) => {
    if (result.status === 'rejected') throw result.reason;
    return result.value;
  });
}
