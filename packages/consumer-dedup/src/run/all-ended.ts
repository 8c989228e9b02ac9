/** As `Promise.all`, but none is still running when a failure is reported. */
export async function allEnded<T>(promises: readonly PromiseLike<T>[]): Promise<T[]> {
  return (await Promise.allSettled(promises)).map((result) => {
    if (result.status === 'rejected') throw result.reason;
    return result.value;
  });
}
