// A zstd frame declares a window: how far back its matches may refer, and so how much memory the decoder allocates. A streaming compressor
// chooses it by its level alone, so Java's declares 128 MiB at level 22, even for five bytes. No match can refer to before the start of
// the content. Content within our size limit therefore decodes the same with a window of that limit, whatever the frame declares.
// No checksum of the frame covers its header (RFC 8878, section 3.1.1), so the declaration can be lowered.

/** RFC 8878 recommends that every decoder support this. */
const windowLogMin = 23;
const windowLogMax = 31;

const magicNumber = [0x28, 0xb5, 0x2f, 0xfd];
const flagsAt = 4;
/** A frame with this flag has no window descriptor, since its window is its content's size. */
const singleSegmentFlag = 0x20;
const windowDescriptorAt = 5;

/** Returns the base-2 logarithm of a window that suffices for `maxBytes` of content. */
export function windowLogFor(maxBytes: number): number {
  return Math.min(windowLogMax, Math.max(windowLogMin, Math.ceil(Math.log2(maxBytes))));
}

/** Returns `frame`, or a copy with a window of 2^`windowLog` bytes if it declares a larger one. */
export function withWindowAtMost(frame: Uint8Array, windowLog: number): Uint8Array {
  const descriptor = (windowLog - 10) << 3;
  if ((frame[windowDescriptorAt] ?? 0) <= descriptor || frame[flagsAt]! & singleSegmentFlag) return frame;
  if (magicNumber.some((byte, at) => frame[at] !== byte)) return frame;
  const copy = new Uint8Array(frame);
  copy[windowDescriptorAt] = descriptor;
  return copy;
}
