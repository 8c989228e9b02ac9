/** The stack depth to capture. It is large because an ORM puts many frames between the application and the driver. */
const maxFrames = 50;

/**
 * Captures the current stack, and returns a function that finds the application's frame in it: the first that belongs neither to a library
 * nor to sendonce. The search costs far more than the capture, so it is put off until the location is needed.
 */
export function callSite(): () => string | null {
  const { stackTraceLimit } = Error;
  Reflect.set(Error, 'stackTraceLimit', maxFrames);
  const captured = new Error();
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
  return () => {
    const frames = Array.from(String(captured.stack).matchAll(/^\s*at (?:async )?(.+:\d+\)?)$/gm), ([, at]) => at!);
    // Sendonce packages that are linked, as in a workspace, are not under node_modules. To recognise their frames, we take the folder that
    // contains them from the path in frame 0, which is `callSite` itself.
    const packages = /([^(]*[\\/])postgres[\\/](?:src|dist)[\\/]/.exec(frames[0] ?? '')?.[1];
    const isOurs = (frame: string): boolean =>
      packages !== undefined && /^[\w-]+[\\/](?:src|dist)[\\/]/.test(frame.split(packages)[1] ?? '');
    const index = frames.findIndex((frame) => !/node_modules|\bnode:/.test(frame) && !isOurs(frame));
    // Frame 0 is `callSite`. If even that looks like application code, sendonce is bundled with the application. We then cannot tell their
    // frames apart, and return no location.
    return index > 0 ? frames[index]! : null;
  };
}
