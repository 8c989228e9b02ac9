import { spawnSync } from 'node:child_process';
import { chmodSync, globSync } from 'node:fs';
import { join } from 'node:path';
import { fetchOnce, run } from './downloads.ts';
import { programs, provideProgram } from './programs.ts';

/** What the programs in Go that we compare with ask for in their `go.mod`. */
const version = '1.27.0';

/**
 * The path of a `go` that builds them. Distributions ship old ones, which can still fetch a newer one as the module that Go publishes its
 * tool chains as.
 */
export async function provideGo(): Promise<string> {
  const go = provideProgram(programs.go);
  if (isRecent(go)) return go;
  const architecture = process.arch === 'x64' ? 'amd64' : process.arch;
  const module = `golang.org/toolchain@v0.0.1-go${version}.${process.platform}-${architecture}`;
  const folder = await fetchOnce(`go-${version}`, async (unfinished) => {
    await run('env', ['GOFLAGS=-modcacherw', `GOMODCACHE=${unfinished}`, go, 'mod', 'download', module], unfinished);
    // Modules hold no permissions.
    for (const file of globSync('golang.org/*/{bin,pkg/tool/*}/*', { cwd: unfinished }))
      chmodSync(join(unfinished, file), 0o755);
  });
  return join(folder, module, 'bin', 'go');
}

function isRecent(go: string): boolean {
  const { stdout } = spawnSync(go, ['env', 'GOVERSION'], { encoding: 'utf8' });
  const [, major = 0, minor = 0] = /go(\d+)\.(\d+)/.exec(stdout)?.map(Number) ?? [];
  const [wantedMajor, wantedMinor] = version.split('.').map(Number) as [number, number];
  return major > wantedMajor || (major === wantedMajor && minor >= wantedMinor);
}
