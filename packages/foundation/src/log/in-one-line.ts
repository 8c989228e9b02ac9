/** Line breaks, terminal escapes, and characters that are not seen or turn the direction of what follows. */
const unprintable = /[\p{C}\p{Zl}\p{Zp}]/gu;

/** Sanitizes untrusted text for a log, so that it cannot start a new line, move a terminal's cursor or fill the disk. */
export function inOneLine(text: string, maxCharacters: number): string {
  const shown = text
    .slice(0, maxCharacters)
    .replace(unprintable, (character) => `\\u{${character.codePointAt(0)!.toString(16)}}`);
  return text.length > maxCharacters ? `${shown}… (${text.length} characters)` : shown;
}
