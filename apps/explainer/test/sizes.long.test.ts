import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { addresses } from '../src/page/addresses.testkit.ts';
import { sizes } from '../src/page/sizes.testkit.ts';
import { type BuiltPage, openFromDisk } from './page.testkit.ts';

let built: BuiltPage;

beforeAll(async () => {
  built = await openFromDisk();
});
afterAll(() => built?.[Symbol.asyncDispose]());

describe.each(sizes)('in a window of $window.width by $window.height', ({ window }) => {
  it.each(addresses)('%s: everything is in sight and can be read, in every moment', async (address) => {
    expect(await built.visibilityProblemsOf(address, window)).toEqual([]);
  });
});
