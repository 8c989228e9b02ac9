const lengthMax = 249;

/** Validates a topic name; returns Kafka's error message or null. */
export function findTopicNameError(name: string): string | null {
  const invalid = 'Topic name is invalid:';
  if (name === '') return `${invalid} the empty string is not allowed`;
  if (name === '.' || name === '..') return `${invalid} '${name}' is not allowed`;
  if (name.length > lengthMax)
    return `${invalid} the length of '${name}' is longer than the max allowed length ${lengthMax}`;
  return /^[a-zA-Z0-9._-]+$/.test(name)
    ? null
    : `${invalid} '${name}' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'`;
}
