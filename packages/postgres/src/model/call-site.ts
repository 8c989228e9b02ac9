/** An ORM has many frames between the application and the driver. */
const maxFrames = 50;

/** Captures the stack. The result finds its first frame that is neither a library's nor ours, which costs far more. */
export function callSite(): () => string | null {
  const { stackTraceLimit } = Error;
  Reflect.set(Error, 'stackTraceLimit', maxFrames);
  const captured = new Error();
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
  return () => {
    const frames = Array.from(String(captured.stack).matchAll(/^\s*at (?:async )?(.+:\d+\)?)$/gm), ([, at]) => at!);
    // Linked packages are not in node_modules.
    const packages = /([^(]*[\\/])postgres[\\/](?:src|dist)[\\/]/.exec(frames[0] ?? '')?.[1];
    const isOurs = (frame: string): boolean =>
      packages !== undefined && /^[\w-]+[\\/](?:src|dist)[\\/]/.test(frame.split(packages)[1] ?? '');
    const index = frames.findIndex((frame) => !/node_modules|\bnode:/.test(frame) && !isOurs(frame));
    // In a bundle, even this function looks like the application's.
    return index > 0 ? frames[index]! : null;
  };
}
