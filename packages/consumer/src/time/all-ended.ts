/** Rejects with the first failure in the list, but not before the others have ended. */
export async function allEnded(promises: readonly unknown[]): Promise<void> {
  await Promise.allSettled(promises);
  await Promise.all(promises);
}
