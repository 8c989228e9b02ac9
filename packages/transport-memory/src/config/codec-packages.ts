import type { CodecName } from '@sendonce/kafka-protocol/record-batch';

/** Resolves with `null` for a missing package. The variable and the comments keep bundlers away from its binary. */
async function importIfInstalled(name: string): Promise<unknown> {
  try {
    return await import(/* webpackIgnore: true */ /* @vite-ignore */ name);
  } catch {
    return null;
  }
}

/**
 * Packages for the codecs that Node does not bring. They are optional dependencies of this package, so they must be imported from here: a
 * strict package manager hides them from `kafka-protocol`.
 */
export const codecPackages: { readonly [name in CodecName]?: () => Promise<unknown> } = {
  snappy: () => importIfInstalled('snappy'),
  lz4: () => importIfInstalled('lz4-napi'),
};
