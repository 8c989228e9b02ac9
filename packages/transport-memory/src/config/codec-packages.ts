import type { CodecName } from '@sendonce/kafka-protocol/record-batch';

/**
 * Packages for the codecs that Node does not bring. They are optional dependencies of this package, so they must be imported from here: a
 * strict package manager hides them from `kafka-protocol`.
 */
export const codecPackages: { readonly [name in CodecName]?: () => Promise<unknown> } = {
  snappy: () => import('snappy'),
  lz4: () => import('lz4-napi'),
};
