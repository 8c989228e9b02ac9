import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { findProgram, installPrograms, mayInstall, missingPrograms, programs, provideProgram } from './programs.ts';

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'sendonce-programs-'));
  vi.stubEnv('PATH', folder);
});
afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
  rmSync(folder, { recursive: true });
});

function add(name: string, script = ''): void {
  writeFileSync(join(folder, name), `#!/bin/sh\n${script}\n`);
  chmodSync(join(folder, name), 0o755);
}

/** An `apt-get` that writes down its arguments, knows the packages `offered`, and makes of each a program that is called like it. */
function addApt(...offered: readonly string[]): void {
  add(
    'apt-get',
    `echo "$@" >> '${folder}/calls'
    for last in "$@"; do :; done
    case "$*" in *update*) exit 0 ;; esac
    case " ${offered.join(' ')} " in *" $last "*) ;; *) exit 100 ;; esac
    case "$*" in *simulate*) exit 0 ;; esac
    for one in "$@"; do case " ${offered.join(' ')} " in *" $one "*) echo > '${folder}'/$one; /bin/chmod +x '${folder}'/$one ;; esac; done`,
  );
}

const asUser = (id: number) => vi.spyOn(process, 'getuid').mockReturnValue(id);

// The stand-ins are shell scripts.
describe.skipIf(process.platform === 'win32')('programs that tests start', () => {
  it('as root with apt-get a missing one is installed', () => {
    asUser(0);
    addApt('redis-server');
    expect(provideProgram(programs.redis)).toBe(join(folder, 'redis-server'));
  });

  it('one that the system does not offer keeps no other from being installed', () => {
    asUser(0);
    addApt('redis-server');
    installPrograms([programs.maven, programs.redis]);
    expect(missingPrograms()).toContain(programs.maven);
    expect(missingPrograms()).not.toContain(programs.redis);
  });

  it('where the system has only a program that will not do, another way is tried', () => {
    asUser(0);
    addApt();
    add('chromium-browser', 'echo "it requires the chromium snap to be installed" >&2; exit 1');
    expect(findProgram(programs.chromium)).toBeNull();
    installPrograms([{ ...programs.chromium, otherwise: () => add('chrome') }]);
    expect(findProgram(programs.chromium)).toBe(join(folder, 'chrome'));
  });

  it('other users get installation instructions, and nothing is changed', () => {
    asUser(1000);
    addApt('redis-server');
    expect(mayInstall()).toBe(false);
    expect(() => provideProgram(programs.redis)).toThrow(
      /^redis-server is missing.*apt-get install redis-server.*brew install redis.*set REDIS_URL/s,
    );
    expect(() => readFileSync(join(folder, 'calls'))).toThrow('ENOENT');
  });

  it('the instructions do not advise setting a variable that is set', () => {
    asUser(1000);
    vi.stubEnv('REDIS_URL', 'redis://cache');
    expect(() => provideProgram(programs.redis)).toThrow(/brew install redis$/);
  });

  it('a Java that is too old, or only says where to get one, is none', () => {
    add('java', 'echo \'openjdk version "24.0.2"\' >&2');
    expect(findProgram(programs.java)).toBeNull();
    add('java', 'exit 1');
    expect(findProgram(programs.java)).toBeNull();
    add('java', 'echo \'openjdk version "25"\' >&2');
    expect(findProgram(programs.java)).toBe(join(folder, 'java'));
  });

  it('where the system has no package of Java 25, no older one is installed, and the advice names another source', () => {
    asUser(0);
    addApt('openjdk-17-jre-headless', 'default-jre-headless');
    expect(() => provideProgram(programs.java)).toThrow(/Java 25 or newer.*Temurin 25.*Debian 12/s);
    expect(readFileSync(join(folder, 'calls'), 'utf8')).not.toContain('--no-install-recommends');
  });

  it('one that only the long tests start is not missing for the others', () => {
    expect(missingPrograms(true)).toContain(programs.python);
    expect(missingPrograms()).not.toContain(programs.python);
  });

  it('a Docker engine replaces Kafka’s and Postgres’s programs', () => {
    expect(missingPrograms()).toContain(programs.maven);
    add('docker');
    expect(missingPrograms()).not.toContain(programs.maven);
  });
});

describe('on Windows', () => {
  beforeEach(() => {
    vi.spyOn(process, 'platform', 'get').mockReturnValue('win32');
  });

  it('a program is found by its .exe, and not by a shell script of its name', () => {
    add('openssl');
    expect(findProgram(programs.openssl)).toBeNull();
    add('openssl.exe');
    expect(findProgram(programs.openssl)).toBe(join(folder, 'openssl.exe'));
  });

  it('a server counts as missing although it and Docker are installed, and the advice is WSL', () => {
    for (const name of ['postgres.exe', 'docker']) add(name);
    expect(missingPrograms()).toContain(programs.postgres);
    expect(() => provideProgram(programs.postgres)).toThrow(/^postgres is not started on Windows.*WSL/s);
  });
});
