/** `npm run version-packages` writes this. It is not read from package.json at run time, since bundles have no manifest. */
export const packageVersion = '0.13.0';
