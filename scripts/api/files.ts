import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** Texts by file name. */
export type Files = ReadonlyMap<string, string>;

export function writeFiles(folder: string, files: Files): void {
  mkdirSync(folder, { recursive: true });
  for (const [file, text] of files) writeFileSync(join(folder, file), text);
}

/** Empty if nothing differs. Each hunk's heading names the declaration that it is in. */
export function unifiedDiff(released: Files, built: Files): string {
  const scratch = mkdtempSync(join(tmpdir(), 'sendonce-api-'));
  try {
    writeFiles(join(scratch, 'released'), released);
    writeFiles(join(scratch, 'built'), built);
    const flags = ['--no-index', '--no-prefix', '--no-renames', '--no-color', '--no-ext-diff', '--unified=0'];
    const { status, stdout, stderr, error } = spawnSync('git', ['diff', ...flags, 'released', 'built'], {
      cwd: scratch,
      encoding: 'utf8',
    });
    // Git exits with 1 if there is a difference.
    if (status !== 0 && status !== 1) throw new Error(`git diff failed: ${error?.message ?? stderr}`);
    return stdout.replace(/^(diff --git|index) .*\n/gm, '');
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}
