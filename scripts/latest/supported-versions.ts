export const manualPage = 'docs/reference/installation.md';

/** Reads the newest tested version of Node and of each library from the manual's page. */
export function newestTested(page: string): Map<string, string> {
  const [, table = ''] = /^\| Library \|.*\n.*\n((?:\|.*\n)+)/m.exec(page) ?? [];
  const rows = table.trim().split('\n');
  const libraries = rows.map((row): [string, string] => {
    const [, name = '', , newest = ''] = row.replaceAll('`', '').split('|');
    return [name.split(',')[0]!.trim(), newest.trim()];
  });
  const [, node = ''] = /^\| Node \|.*tested up to (\d+)/m.exec(page) ?? [];
  return new Map([['Node', node], ...libraries]);
}

/** Whether `installed` is of a later major version than `tested`. Below 1.0, each minor version counts as major, as it does for npm. */
export function isNewMajor(installed: string, tested: string): boolean {
  const [major = 0, minor = 0] = installed.split('.').map(Number);
  const [testedMajor = 0, testedMinor = 0] = tested.split('.').map(Number);
  return major === 0 && testedMajor === 0 ? minor > testedMinor : major > testedMajor;
}
