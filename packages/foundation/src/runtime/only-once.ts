/** Returns a function that passes its first call on to `work`, and ignores the later ones. It keeps a warning from repeating. */
export function onlyOnce<Args extends readonly unknown[]>(work: (...args: Args) => void): (...args: Args) => void {
  let hasRun = false;
  return (...args) => {
    if (hasRun) return;
    hasRun = true;
    work(...args);
  };
}
