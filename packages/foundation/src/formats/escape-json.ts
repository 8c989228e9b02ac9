/**
 * Replaces characters of a JSON text with `\uXXXX`. The result parses to the same value.
 * @param characters A global pattern that matches only within strings. By default, it matches all but printable ASCII.
 */
export function escapeJson(json: string, characters: RegExp = /[^ -~]/g): string {
  return json.replace(characters, (found) => found.split('').map(escapeUnit).join(''));
}

const escapeUnit = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
