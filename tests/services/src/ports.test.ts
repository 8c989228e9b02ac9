import { afterEach, expect, test, vi } from 'vitest';
import { seededRandom } from './fault-proxy/faults.ts';
import { pickPorts } from './ports.ts';

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

test('test files that run at the same time get ports that the others never get', async () => {
  const spans: { readonly lowest: number; readonly highest: number }[] = [];
  for (const worker of ['1', '2', '3']) {
    vi.stubEnv('VITEST_POOL_ID', worker);
    const ports = await pickPorts(20);
    spans.push({ lowest: Math.min(...ports), highest: Math.max(...ports) });
  }
  for (const [index, { highest }] of spans.slice(0, -1).entries())
    expect(highest).toBeLessThan(spans[index + 1]!.lowest);
});

test('calls that overlap get different ports', async () => {
  vi.stubEnv('VITEST_POOL_ID', '19');
  vi.spyOn(Math, 'random').mockImplementation(seededRandom(1));
  const ports = await Promise.all(Array.from({ length: 60 }, () => pickPorts(6)));
  expect(new Set(ports.flat()).size).toBe(360);
});
