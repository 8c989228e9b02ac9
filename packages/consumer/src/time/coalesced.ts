/** Runs `work` once after the code that is running, however often that calls: a loop over all partitions then costs one pass. */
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
