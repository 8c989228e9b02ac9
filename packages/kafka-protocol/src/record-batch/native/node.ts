interface WritesUtf8 {
  utf8Write(text: string, at: number, bytesMax: number): number;
}

/**
 * Returns how many bytes it wrote. `buffer.write` ends in this call, once it has sorted out its optional arguments: some 2 % of
 * all that a record costs. The call is not documented, so a platform may lack it.
 */
export const writeUtf8: (buffer: Buffer, text: string, at: number) => number =
  'utf8Write' in Buffer.prototype
    ? (buffer, text, at) => (buffer as Buffer & WritesUtf8).utf8Write(text, at, buffer.length - at)
    : (buffer, text, at) => buffer.write(text, at);

/** The native CRC32C. @throws when its package is not there. */
export function loadNativeCrc32c(): { crc32c(bytes: Uint8Array): number } {
  // webpack follows an imported `createRequire`, and fails on the package's binary.
  const { createRequire } = process.getBuiltinModule('node:module');
  // A bundle that is CommonJS has no such URL; the process may still have the package.
  return createRequire(import.meta.url ?? `${process.cwd()}/`)('@node-rs/crc32') as {
    crc32c(bytes: Uint8Array): number;
  };
}
