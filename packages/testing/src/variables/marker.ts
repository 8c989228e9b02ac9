/** Tells a `sendonce` command in a child process that the test bed has set its variables, so that no `--env-file` contradicts them. */
export const testBedVariable = 'SENDONCE_TEST_BED';
