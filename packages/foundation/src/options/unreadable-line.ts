import { ConfigError } from '../errors/errors.ts';

/** A line of an env or properties file. */
export interface FileLine {
  /** Counts from 1. */
  readonly number: number;
  readonly text: string;
}

/** Whether text was decoded from another encoding than its own. UTF-16 that is read as UTF-8 has NULs, and invalid bytes become U+FFFD. */
export const isMisdecoded = (text: string): boolean => /[\0\uFFFD]/.test(text);

/** UTF-8 that is read as UTF-16 becomes valid East Asian characters, so a line without any ASCII is a sign too. */
const isInOtherEncoding = (text: string): boolean => isMisdecoded(text) || !/[!-~]/.test(text);

/**
 * Returns the error for a line that cannot be read. It does not quote the line, which may hold a secret.
 * @param field The flag, variable or option that names the file.
 */
export function unreadableLineError(file: string, { number, text }: FileLine, field: string): ConfigError {
  const problem = isInOtherEncoding(text)
    ? "is in an unreadable encoding, such as Windows-1252, or UTF-16 that PowerShell's >> has appended. Retype the line, and save the file as UTF-8."
    : 'is not of the form name=value. Correct it, or put # before it.';
  return new ConfigError(`Line ${number} of ${file} ${problem}`, [field]);
}
