export const instrumentationName = '@sendonce/otel';
/** Written by `npm run version-packages`. Not read from package.json at run time: bundlers lose manifests. */
export const packageVersion = '0.13.0';
