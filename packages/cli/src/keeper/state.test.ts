import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { wasAdopted } from '../dev/databases.ts';
import { openAddresses, openData } from './state.ts';

const addresses = {
  token: 'made-up-token',
  page: 41001,
  kafka: 41002,
  postgres: 41003,
  kafkaPassword: expect.stringMatching(/^[\da-f]{32}$/),
};
const settings = {
  password: 'made-up-password',
  programs: '/usr/lib/postgresql/17/bin',
  databases: ['api_9b6b857bae'],
  adopted: ['7400000000000000001/shop'],
};

function copyOf(fixture: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'sendonce-state-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  cpSync(join(import.meta.dirname, '../../test/fixtures', fixture), folder, { recursive: true });
  return folder;
}

describe.each([
  ['addresses.json', openAddresses, addresses],
  ['data/settings.json', openData, settings],
] as const)('%s', (name, open, content) => {
  /** Copies the fixture, and replaces these fields of the file. */
  function stored(changes: object = {}) {
    const folder = copyOf('dev-format-1');
    const file = join(folder, name);
    const read = (): object => JSON.parse(readFileSync(file, 'utf8'));
    writeFileSync(file, JSON.stringify({ ...read(), ...changes }));
    return { folder, file, read };
  }

  test('opens whole in format 1', () => {
    expect(open(stored().folder).value).toEqual({ format: 1, ...content });
  });

  test('opens without a format, and keeps the fields of a later release', () => {
    const { folder, read } = stored({ format: undefined, later: true });
    open(folder);
    expect(read()).toEqual({ format: 1, later: true, ...content });
  });

  test('is refused in a later format, and left as it is', () => {
    const { folder, file } = stored({ format: 2 });
    const before = readFileSync(file, 'utf8');
    expect(() => open(folder)).toThrow(`${file} is from a later release of sendonce. Upgrade this one, or `);
    expect(readFileSync(file, 'utf8')).toBe(before);
  });
});

test('the broker’s password is kept, and is made once for the addresses of release 0.12.0', () => {
  const [old, current] = ['dev-format-1', 'dev-format-1-login'].map(copyOf);
  expect(openAddresses(current).value.kafkaPassword).toBe('made-up-kafka-password');
  expect(openAddresses(old).value.kafkaPassword).toBe(openAddresses(old).value.kafkaPassword);
});

test('an adopted database is recognised only at its stored address, unless release 0.12.0 has stored none', () => {
  const identity = '7400000000000000001/shop';
  const isAdoptedAt = (fixture: string) => (address: string) =>
    wasAdopted(
      { identity, adoption: `${identity}@${address}`, serverStart: '', hasTables: true, clusterIds: [] },
      openData(copyOf(fixture)).value.adopted,
    );
  const places = ['localhost:5432', 'localhost:6432'];
  expect(places.map(isAdoptedAt('dev-format-1-address'))).toEqual([true, false]);
  expect(places.map(isAdoptedAt('dev-format-1'))).toEqual([true, true]);
});
