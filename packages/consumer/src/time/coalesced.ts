/**
 * Returns a function that schedules `work` as a microtask, unless it is already scheduled. A loop that calls the function for every
 * partition therefore runs `work` only once.
 */
export function coalesced(work: () => void): () => void {
  let isPending = false;
  return () => {
    if (isPending) return;
    isPending = true;
    void Promise.resolve().then(() => {
      isPending = false;
      work();
    });
  };
}
